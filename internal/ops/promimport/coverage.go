package promimport

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/modular"
)

// busyPercent is the usage from which a broker may have been overloaded by the next scrape.
const busyPercent = 75

// coverage counts what the samples are made of.
type coverage struct {
	samples     int
	first, last int64 // Unix ms

	fromBundles, fromTopics, silent, lost, unlisted int // brokers in samples
	withoutCPU, silentWhenBusy                      int // likewise
	observed, contested, estimated                  int // bundles or topics in samples
	scrapes, failedScrapes                          int
}

func (c *coverage) addSample(at int64) {
	if c.samples++; c.samples == 1 {
		c.first = at
	}
	c.last = at
}

func (c *coverage) addBroker(b *broker, i int) {
	if b.state == reporting && b.target.unnamed[i] {
		c.withoutCPU++
	}
	if (b.state == silent || b.state == lost) && b.lastUsage >= busyPercent {
		c.silentWhenBusy++
	}
	switch {
	case b.state == silent:
		c.silent++
	case b.state == lost:
		c.lost++
	case b.state != reporting:
	case b.target.source[i] == bundleMetrics:
		c.fromBundles++
	case b.target.source[i] == topicMetrics:
		c.fromTopics++
	}
}

func (c *coverage) addScrapes(up []series) {
	for _, x := range up {
		for i, v := range x.values {
			if x.values.has(i) {
				c.scrapes++
			}
			if v == 0 {
				c.failedScrapes++
			}
		}
	}
}

// percent never rounds a part to nothing or to everything.
func percent(part, whole int) string {
	fraction := float64(part) / float64(max(whole, 1))
	if part > 0 && fraction < 0.01 {
		return "<1%"
	}
	if part < whole {
		fraction = min(fraction, 0.99)
	}
	return units.Percent(fraction)
}

// notes state the coverage and each assumption, without any name from the cluster.
func (im *Import) notes() (n recording.Notes) {
	c, step := &im.sampler.coverage, millis(im.grid.step)
	assume := func(format string, args ...any) { n.Assumptions = append(n.Assumptions, fmt.Sprintf(format, args...)) }
	warn := func(format string, args ...any) { n.Warnings = append(n.Warnings, fmt.Sprintf(format, args...)) }
	points := func(count int) string { return units.Duration(time.Duration(count) * step) }

	asked, present := int(im.o.Last/step)+1, c.fromBundles+c.fromTopics+c.silent
	covered := min(c.samples+1, asked) * max(present, 1) / (max(present, 1) + c.lost)
	assume("Imported from Prometheus at a step of %s (scrape interval: %s). The data covers %s of the %s until %s. "+
		"Changes within %s are not visible.", units.Duration(step), units.Duration(im.source.scrape),
		percent(covered, asked), period(im.o.Last), timestamp(im.o.Until.UnixMilli()),
		units.Duration(max(step, im.source.scrape)))
	if missing := millis(c.first) - millis(im.o.Until.Add(-im.o.Last).UnixMilli()); missing > im.o.Last/10+2*step {
		warn("The server has no usable data before %s. Check its retention.", timestamp(c.first))
	}
	switch all := c.fromBundles + c.fromTopics; {
	case c.fromTopics == 0:
		assume("Traffic and owners come from bundle metrics, which show a move up to %s late.",
			units.Duration(im.o.StatsPeriod))
	case c.fromBundles == 0:
		assume("Traffic and owners come from topic metrics, including replication.")
	default:
		assume("Traffic and owners come from bundle metrics for %s of the brokers' time, and otherwise from topic "+
			"metrics.", percent(c.fromBundles, all))
	}
	if guessed := len(im.sampler.spans.assumed); guessed > 0 {
		assume("Bundle boundaries of %s are assumed: %s each (--bundles), halved where topics were on different brokers.",
			units.Count(guessed, "namespace"), units.Count(im.o.Bundles, "equal range"))
	}
	if len(im.sampler.spans.byName) > len(im.sampler.spans.assumed) {
		assume("Known bundle boundaries are applied to the whole period, so a bundle that was split later counts as " +
			"its parts.")
	}
	if im.source.coarsePoints > 0 {
		assume("To limit the size of the import, topics were read only every %s for %s of the period, in which no "+
			"broker was busy or slow. In between, they follow their broker's totals. --step reads them throughout.",
			points(countEvery), percent(im.source.coarsePoints, im.grid.n))
	}
	if n.Latency = im.sampler.latencies.finish(im.sampler.brokers.list); n.Latency == nil {
		assume("The server has no %s of two brokers at a time, so clients may have waited unnoticed.", latencyMetric)
	}
	im.describeCluster(assume, warn)
	if !im.UsesCluster() && im.source.loadManager == modular.Class {
		assume("The Modular load manager is assumed, because the series have none of the Extensible one's metrics.")
	}

	if c.silent > 0 {
		assume("Single brokers had no data for %s in total. Their bundles keep the last rates for up to %s.",
			points(c.silent), units.Duration(millis(maxSilence)))
	}
	if c.estimated > 0 {
		assume("%s of the rates of bundles or topics are missing, and are estimated from their broker's totals.",
			percent(c.estimated, c.observed+c.estimated))
	}
	if c.unlisted > 0 {
		warn("For %s in total, brokers had traffic that no bundle or topic series accounts for. It is not simulated: check "+
			"that --selector and relabeling keep all series.", points(c.unlisted))
	}
	if c.silentWhenBusy > 0 {
		warn("Overload may be missing from this report. For at least %s in total, brokers had no data after reporting "+
			"%d%% or more, and an overloaded broker can be too slow to be scraped.", points(c.silentWhenBusy), busyPercent)
	}
	if c.withoutCPU > 0 {
		warn("For %s in total, brokers had traffic but no %s. Their CPU usage is estimated from "+
			"process_cpu_seconds_total. Where that or their size is unknown, their overload is not counted.",
			points(c.withoutCPU), im.source.presence)
	}
	if c.lost > 0 {
		warn("Brokers with traffic had no data for %s in total, and no other broker took their bundles. They are left "+
			"out for that time, with their traffic.", points(c.lost))
	}
	if 100*c.failedScrapes > c.scrapes {
		warn("%s of the scrapes in the brokers' job failed (up is 0). If the brokers were running, raise the scrape "+
			"timeout or the size limit (-promscrape.maxScrapeSize in vmagent).", percent(c.failedScrapes, c.scrapes))
	}
	if replicas := im.source.replicas; len(replicas) > 0 {
		warn("Brokers have duplicate series that differ in %s, as from replicated servers. They are merged, not added. "+
			"To read one replica, name it with --selector.", strings.Join(replicas[:min(len(replicas), 5)], ", "))
	}
	if im.source.jobs > 0 {
		warn("The brokers belong to %d scrape jobs, and are treated as one cluster. If they are several, choose one "+
			"with --selector job=NAME.", im.source.jobs)
	}
	if im.source.presence != presenceMetrics[0] {
		warn("The server has no %s. Check that --selector and relabeling keep pulsar_lb_*_usage.", presenceMetrics[0])
	}
	if 4*c.contested > c.observed {
		warn("%s of the bundles or topics had series on several brokers at once. If the server holds several clusters, "+
			"choose one with --selector.", percent(c.contested, c.observed))
	}
	return n
}

// describeCluster says where limits, policies and settings came from.
func (im *Import) describeCluster(assume, warn func(format string, args ...any)) {
	cluster, all := &im.o.Cluster, im.sampler.brokers.list
	switch {
	case cluster.Problem != "":
		warn("The cluster was not read: %s.", cluster.Problem)
		fallthrough
	case cluster.Name == "":
		assume("Without the cluster, isolation policies, anti-affinity groups and failure domains are unknown, and " +
			"none is applied. Pulsar's settings are the defaults, unless given with --set.")
	default:
		assume("Broker limits, policies and settings are the cluster's as of %s, applied to the whole period.",
			timestamp(cluster.Sample.At))
		unseen := slices.DeleteFunc(slices.Clone(cluster.Sample.Brokers), func(today recording.Broker) bool {
			return slices.ContainsFunc(all, func(b *broker) bool { return b.id == today.ID })
		})
		if len(unseen) > 0 {
			warn("The period has no series of %s of the cluster. Unless they are new, their traffic is missing: check "+
				"that they are scraped.", units.Count(len(unseen), "broker"))
		}
	}
	for _, r := range []int{cpu, bandwidthIn} {
		describeLimits(all, r, assume, warn)
	}
	unmatched := 0
	for id := range im.o.Capacities {
		if id != "*" && !slices.ContainsFunc(all, func(b *broker) bool { return b.id == id }) {
			unmatched++
		}
	}
	if unmatched > 0 {
		warn("ballastCapacityOverridesFile has %s without a broker in the series. A key is the broker label of %s, "+
			"a colon and the scraped port.", units.Count(unmatched, "key"), presenceMetrics[0])
	}
}

// describeLimits states the brokers' limits of the CPU or the network, and where they came from.
func describeLimits(all []*broker, r int, assume, warn func(format string, args ...any)) {
	const fix = "import again with the cluster's address, --cluster-from or ballastCapacityOverridesFile"
	const noticeable = 1.15 // factor between sizes
	kind, unit, scale := "CPU", "cores", 100.0
	if r != cpu {
		kind, unit, scale = "Network", "Gbit/s", 1e6
	}
	var sizes, shown, measured []float64
	sources, inferred := map[string]int{}, false
	for _, b := range all {
		l, source := &b.limits, "from the cluster"
		switch {
		case l.given[r] > 0:
			source = "from flags or ballastCapacityOverridesFile"
		case l.inferred[r] > 0 && b.gauges[r].size() > 0:
			source, inferred, measured = "inferred from usage", true, append(measured, b.gauges[r].size()/scale)
		case l.base(r) > 0 && (!b.known || l.reported[r] == 0):
			source, inferred = "assumed to be the median", true
		case r == cpu && l.guess > 0:
			source = "guessed from numExecutorThreadPoolSize"
		case l.base(r) == 0:
			if l.estimated {
				sources["unknown"]++
			}
			continue
		}
		sources[source]++
		sizes = append(sizes, cmp.Or(l.given[r], l.base(r))/scale)
		if size := b.gauges[r].size(); size > 0 && l.given[r] > 0 {
			shown = append(shown, size/l.base(r))
		}
	}
	if len(sizes) == 0 {
		if n := sources["unknown"]; n > 0 {
			assume("%s limits of %s are unknown, and are assumed to be equal. If they differ, %s.", kind,
				units.Count(n, "broker"), fix)
		}
		return
	}
	span, parts := units.Digits(slices.Min(sizes)), []string{}
	if most := units.Digits(slices.Max(sizes)); most != span {
		span += " to " + most
	}
	for _, source := range slices.Sorted(maps.Keys(sources)) {
		parts = append(parts, source+" for "+units.Count(sources[source], "broker"))
	}
	assume("%s limits are %s %s: %s.", kind, span, unit, strings.Join(parts, ", "))
	switch {
	case inferred && differ(slices.Min(sizes), slices.Max(sizes)):
		warn("%s limits differ, and not all are the cluster's own figures. Other load on a host makes its broker look "+
			"smaller. For exact limits, %s.", kind, fix)
	case len(shown) > 0 && differ(slices.Min(shown), slices.Max(shown)):
		warn("%s limits were given, but the brokers' usage shows other proportions. Give each broker its own entry in "+
			"ballastCapacityOverridesFile, or omit the limits.", kind)
	case len(measured) > 0 && slices.Max(measured) > noticeable*slices.Min(measured):
		assume("%s usage suggests limits from %s to %s %s, but other load on a host can cause that difference, so they "+
			"count as equal. If they differ, a larger broker may have had room that the report does not see: %s.", kind,
			units.Digits(slices.Min(measured)), units.Digits(slices.Max(measured)), unit, fix)
	}
}

// period prints whole days as such.
func period(d time.Duration) string {
	if day := 24 * time.Hour; d%day == 0 {
		return fmt.Sprintf("%dd", d/day)
	}
	return units.Duration(d)
}
