package promimport

import (
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
)

// choices offers a selector for each of the first values of a label.
func choices(label model.LabelName, operator string, values []string) string {
	var all []string
	for _, value := range values[:min(len(values), 10)] {
		matcher := Selector{}.with(string(label), operator, value)[0]
		all = append(all, "--selector '"+strings.ReplaceAll(matcher, "'", `\x27`)+"'")
	}
	return strings.Join(all, " or ")
}

// checkIdentities compares the brokers' simultaneous series. It notes the labels that tell replicas apart, and fails
// where merging would mix up brokers. starts are the series of process_start_time_seconds, which identify a process.
func (s *source) checkIdentities(server *Server, brokers, starts model.Matrix) error {
	differing, jobs := map[string]bool{}, map[model.LabelValue]bool{}
	for i, x := range brokers {
		for _, y := range brokers[:i] {
			if !simultaneous(x, y) {
				continue
			}
			a, b := model.LabelSet(x.Metric), model.LabelSet(y.Metric)
			hostA, portA, _ := net.SplitHostPort(brokerID(a))
			hostB, portB, _ := net.SplitHostPort(brokerID(b))
			var same, known bool
			if hostA == hostB {
				same, known = sameProcess(x, y, starts)
			}
			switch {
			case hostA != hostB && a["instance"] == b["instance"]:
				return server.fail("has several brokers with the label instance=%.80q: give each scrape target its "+
					"own instance, such as host:port", a["instance"])
			case hostA != hostB || portA != portB && !same:
				if a["job"] != b["job"] {
					jobs[a["job"]], jobs[b["job"]] = true, true
				}
			case portA != portB:
				return server.fail("scrapes the broker %.80q on two ports: choose one with %s", hostA,
					choices("instance", "=~", []string{".*:" + regexp.QuoteMeta(portA), ".*:" + regexp.QuoteMeta(portB)}))
			case known && !same:
				labels := differences(a, b)
				label := labels[max(0, slices.IndexFunc(labels, func(l model.LabelName) bool { return l != "instance" }))]
				return server.fail("has series of several Pulsar clusters with a broker %.80q: choose one with %s",
					hostA, choices(label, "=", []string{string(a[label]), string(b[label])}))
			default:
				for _, name := range differences(a, b) {
					differing[string(name)] = true
				}
			}
		}
	}
	if s.replicas = slices.Sorted(maps.Keys(differing)); !differing["job"] {
		s.jobs = len(jobs)
	}
	return nil
}

// mostNamesakes returns the latest point before last at which the most targets share a broker's name, if any do. A
// restart does not count: its two targets do not both have samples within reach points before and after.
func mostNamesakes(found []series, last, reach int) (point int, ok bool) {
	sampled := func(x series, from, to int) bool {
		for i := max(from, 0); i <= min(to, last); i++ {
			if x.values.has(i) {
				return true
			}
		}
		return false
	}
	most := 0
	for i := 1; i < last; i++ {
		targets, names := map[model.LabelValue]bool{}, map[string]bool{}
		for _, x := range found {
			if sampled(x, i-reach, i-1) && sampled(x, i+1, i+reach) {
				targets[x.labels["instance"]], names[brokerID(x.labels)] = true, true
			}
		}
		if n := len(targets) - len(names); n >= most {
			point, most = i, n
		}
	}
	return point, most > 0
}

func simultaneous(x, y *model.SampleStream) bool {
	return len(x.Values) > 0 && len(y.Values) > 0 && x.Values[0].Timestamp < y.Values[len(y.Values)-1].Timestamp &&
		y.Values[0].Timestamp < x.Values[len(x.Values)-1].Timestamp
}

// sameProcess reports whether the targets of two series have a start time in common.
func sameProcess(x, y *model.SampleStream, starts model.Matrix) (same, known bool) {
	if x.Metric["instance"] == y.Metric["instance"] {
		return true, true
	}
	of := func(broker *model.SampleStream) (times []model.SampleValue) {
		for _, start := range starts {
			if start.Metric["instance"] == broker.Metric["instance"] && len(start.Values) > 0 {
				times = append(times, start.Values[0].Value, start.Values[len(start.Values)-1].Value)
			}
		}
		return times
	}
	a, b := of(x), of(y)
	return slices.ContainsFunc(a, func(at model.SampleValue) bool { return slices.Contains(b, at) }),
		len(a) > 0 && len(b) > 0
}

// differences returns the sorted names of the labels in which two series differ.
func differences(a, b model.LabelSet) (names []model.LabelName) {
	for name := range a.Merge(b) {
		if a[name] != b[name] && model.LegacyValidation.IsValidLabelName(string(name)) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
