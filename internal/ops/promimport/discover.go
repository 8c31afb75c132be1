package promimport

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/util/semver"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/modular"
)

// presenceMetrics are exported by every running broker and by nothing else. Only the first names the broker.
var presenceMetrics = []string{"pulsar_lb_cpu_usage", "pulsar_topics_count"}

// clusterLabels tell the series of different clusters apart.
var clusterLabels = []model.LabelName{"exported_cluster", "cluster", "kubernetes_namespace", "namespace"}

// source describes the series of one cluster.
type source struct {
	selector Selector
	targets  Selector // matches the up series of the brokers' scrape job; nil = unknown
	presence string   // one of presenceMetrics
	from, to int64    // Unix ms: no series exists outside
	scrape   time.Duration
	replicas []string           // labels in which the series of one broker differ
	jobs     int                // scrape jobs that have different brokers; 0 = one has all
	brokers  []string           // ids, at the end
	names    map[string]string  // a broker id of each instance
	cpuSizes map[string]float64 // percent of a core by broker id, at the end

	cluster, version, loadManager string

	groupSize    int  // brokers whose bundles or topics the server answers for at once; 0 = all
	coarse       bool // calm pages have their topics read coarsely
	coarsePoints int  // in such pages so far
}

// discover finds the cluster that has series between two times. Among several it takes the one of the preferred name.
func discover(ctx context.Context, server *Server, o *Options, from, to int64) (*source, error) {
	const windows = 200
	window := max((to-from)/windows/1000*1000, time.Minute.Milliseconds())
	g := grid{start: roundUp(from+1, window), step: window}
	g.n = int((roundUp(to, window)-g.start)/window) + 1
	s := &source{selector: o.Selector}
	var found []series
	for _, s.presence = range presenceMetrics {
		var err error
		if found, err = s.countSamples(ctx, server, s.presence, g, from, to); err != nil {
			return nil, err
		}
		if len(found) > 0 {
			break
		}
	}
	if len(found) == 0 {
		return nil, server.fail("has no series of Pulsar brokers (%s) from %s to %s: check that it scrapes the brokers' "+
			"/metrics/ and that up is 1, then --selector, --last and --until", s.selector.of(presenceMetrics[0]),
			timestamp(from), timestamp(to))
	}
	found, err := s.chooseCluster(server, found, o.Cluster.Name)
	if err != nil {
		return nil, err
	}
	first, last := g.n, 0
	s.names = map[string]string{}
	for _, x := range found {
		s.names[string(x.labels["instance"])] = brokerID(x.labels)
		for i := range g.n {
			if x.values.has(i) {
				first, last = min(first, i), max(last, i)
			}
		}
	}
	if err := s.addUnnamed(ctx, server, found[0].labels, g, from, to); err != nil {
		return nil, err
	}
	s.from, s.to = max(from, g.at(first-1)), min(to, g.at(last))
	reach := int((maxStep.Milliseconds()-1)/window) + 1 // the longest scrape interval
	if i, ok := mostNamesakes(found, last, reach); ok { // a second cluster may be gone by the end
		earlier := *s
		earlier.to = g.at(i)
		if _, err := earlier.identify(ctx, server, millis(window)); err != nil {
			return nil, err
		}
	}
	return s, s.inspect(ctx, server, millis(window))
}

// addUnnamed adds the brokers of a cluster that have traffic, but no presence metric in the whole period.
func (s *source) addUnnamed(ctx context.Context, server *Server, cluster model.LabelSet, g grid, from, to int64) error {
	found, err := s.countSamples(ctx, server, "pulsar_broker_throughput_in", g, from, to)
	for _, x := range found {
		instance := string(x.labels["instance"])
		if s.names[instance] == "" && !slices.ContainsFunc(clusterLabels, func(label model.LabelName) bool {
			return x.labels[label] != cluster[label]
		}) {
			s.names[instance] = brokerID(x.labels)
		}
	}
	return err
}

// countSamples counts a metric's samples in the window before each point of a grid. The first and the last window are
// cut to the period, and so need queries of their own.
func (s *source) countSamples(ctx context.Context, server *Server, metric string, g grid, from, to int64) ([]series,
	error) {
	all := joined{n: g.n}
	for i := 0; i < g.n; {
		part, length := g.slice(i, g.n-1), g.step
		if i == 0 || i == g.n-1 {
			end := min(to, g.at(i)) / 1000 * 1000
			part, length = grid{end, 1000, 1}, max(end-max(from, g.at(i-1)), 1)
		}
		query := fmt.Sprintf("count_over_time(%s[%ds])", s.selector.of(metric), roundUp(length, 1000)/1000)
		found, err := server.queryRange(ctx, query, part)
		if err != nil {
			return nil, err
		}
		all.add(found, i)
		i += part.n
	}
	return all.series, nil
}

func timestamp(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04 MST") }

// clusterOf is Pulsar's own label. Prometheus renames it if the scrape target has one too.
func clusterOf(labels model.LabelSet) string {
	return string(cmp.Or(labels["exported_cluster"], labels["cluster"]))
}

// chooseCluster returns the series of the only cluster, or of the preferred one.
func (s *source) chooseCluster(server *Server, found []series, preferred string) ([]series, error) {
	identifying := clusterLabels
	if s.presence != presenceMetrics[0] {
		identifying = identifying[:3] // the others have Pulsar's namespace
	}
	if len(distinct(found, identifying[0]))*len(distinct(found, identifying[1])) > 1 && preferred != "" {
		own := slices.DeleteFunc(slices.Clone(found), func(x series) bool { return clusterOf(x.labels) != preferred })
		for _, label := range identifying[:2] {
			if slices.Equal(distinct(own, label), []string{preferred}) {
				found, s.selector = own, s.selector.with(string(label), "=", preferred)
				break
			}
		}
	}
	for _, label := range identifying {
		names := slices.DeleteFunc(distinct(found, label), func(name string) bool { return name == "" })
		if len(names) < 2 {
			continue
		}
		return nil, server.fail("has series of %d Pulsar clusters: choose one with %s", len(names),
			choices(label, "=", names))
	}
	s.cluster = clusterOf(found[0].labels)
	return found, nil
}

// distinct returns the sorted values of a label.
func distinct(found []series, label model.LabelName) []string {
	set := map[string]bool{}
	for _, x := range found {
		set[string(x.labels[label])] = true
	}
	return slices.Sorted(maps.Keys(set))
}

// raw reads the last raw samples, which lie within a window before the end.
func (s *source) raw(ctx context.Context, server *Server, selector string, window time.Duration) (model.Matrix, error) {
	query := fmt.Sprintf("%s[%.0fs]", selector, (window + 2*maxStep).Seconds())
	value, _, _, err := v1.NewAPI(server).Query(ctx, query, time.UnixMilli(s.to))
	if _, ok := err.(*v1.Error); ok { // the others are the server's own
		err = server.fail("gave a malformed answer (%s): %s", server.quote(err.Error()), pathAdvice)
	}
	matrix, _ := value.(model.Matrix)
	return matrix, err
}

// identify returns the brokers' last samples. It fails if their series cannot be told apart.
func (s *source) identify(ctx context.Context, server *Server, window time.Duration) (model.Matrix, error) {
	brokers, err := s.raw(ctx, server, s.selector.of(s.presence), window)
	if err != nil || len(brokers) == 0 || s.presence != presenceMetrics[0] {
		return brokers, err
	}
	starts, err := s.rawAt(ctx, server, brokers, s.selector, "process_start_time_seconds", window)
	if err != nil {
		return nil, err
	}
	return brokers, s.checkIdentities(server, brokers, starts)
}

// rawAt is raw for a metric that most exporters have. It reads only the instances of the brokers' series.
func (s *source) rawAt(ctx context.Context, server *Server, brokers model.Matrix, selector Selector, metric string,
	window time.Duration) (all model.Matrix, err error) {
	var instances []string
	for _, x := range brokers {
		instances = append(instances, string(x.Metric["instance"]))
	}
	for _, part := range selector.atInstances(instances) {
		found, err := s.raw(ctx, server, part.of(metric), window)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// inspect describes the cluster at the end of the period.
func (s *source) inspect(ctx context.Context, server *Server, window time.Duration) error {
	raw := func(selector string) (model.Matrix, error) { return s.raw(ctx, server, selector, window) }
	brokers, err := s.identify(ctx, server, window)
	if err != nil {
		return err
	}
	if s.scrape = scrapeInterval(brokers); s.scrape == 0 || s.scrape > maxStep {
		return server.fail("has fewer than two samples of %s within %s: an import needs a few minutes of history, "+
			"a shorter scrape interval, and data that is not downsampled", s.presence, units.Duration(maxStep))
	}
	for _, x := range brokers {
		s.brokers = append(s.brokers, brokerID(model.LabelSet(x.Metric)))
	}
	if s.presence == usageMetrics[cpu] {
		times, err := s.rawAt(ctx, server, brokers, s.selector, "process_cpu_seconds_total", window)
		if err != nil {
			return err
		}
		s.cpuSizes = cpuSizes(brokers, times)
	}
	versions, err := raw(s.selector.of("pulsar_version_info"))
	if err != nil {
		return err
	}
	for _, x := range versions {
		if v := string(x.Metric["version"]); semver.Check(v) == nil && semver.Compare(v, s.version, false) > 0 {
			s.version = v
		}
	}
	averages, err := raw(s.selector.of("pulsar_lb_resource_usage"))
	if err != nil {
		return err
	}
	if s.loadManager = modular.Class; len(averages) > 0 {
		s.loadManager = extensible.Class
	}
	// Another cluster's pods can have the same addresses, but the selector can name labels that up does not have.
	up, err := s.rawAt(ctx, server, brokers, s.selector, "up", window)
	if err == nil && len(up) == 0 && len(s.selector) > 0 {
		up, err = s.rawAt(ctx, server, brokers, nil, "up", window)
	}
	s.targets = commonLabels(up)
	return err
}

// scrapeInterval is the median time between samples, in whole seconds; 0 if there are none.
func scrapeInterval(matrix model.Matrix) time.Duration {
	var intervals []time.Duration
	for _, x := range matrix {
		for i := 1; i < len(x.Values); i++ {
			intervals = append(intervals, x.Values[i].Timestamp.Sub(x.Values[i-1].Timestamp))
		}
	}
	if len(intervals) == 0 {
		return 0
	}
	slices.Sort(intervals)
	return max(intervals[len(intervals)/2].Round(time.Second), time.Second)
}

// commonLabels selects the targets of a job by what all the given ones share. It leaves out labels that change with a
// deployment.
func commonLabels(up model.Matrix) (s Selector) {
	for _, label := range []model.LabelName{"job", "cluster", "namespace", "kubernetes_namespace", "component"} {
		if len(up) > 0 && up[0].Metric[label] != "" &&
			!slices.ContainsFunc(up, func(x *model.SampleStream) bool { return x.Metric[label] != up[0].Metric[label] }) {
			s = s.with(string(label), "=", string(up[0].Metric[label]))
		}
	}
	return s
}
