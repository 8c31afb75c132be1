package promimport

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/ops/promimport/promtest"
	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/topics/event"
)

const steady = "b1 b2 t/one=b1:100 t/two=b2:100"

func TestBundleMetricsBecomeSamples(t *testing.T) {
	r := mustImport(t, twoBrokers(), halfHour())
	r.expect(t, "0: "+steady)
	r.says(t, "Warnings: \n", "step of 1m", "covers 100% of the 30m", "from bundle metrics", "none is applied",
		"limits of 2 brokers are unknown")
	s, traffic := r.samples(t)[0], recording.TrafficOf(100, 200, 1e5, 2e5)
	if want := (recording.Bundle{Name: "t/one" + whole, Owner: "b1:8080", Measured: true, Topics: 5, Producers: 5,
		Consumers: 5, Traffic: traffic}); s.Bundles[0] != want {
		t.Errorf("bundle = %+v", s.Bundles[0])
	}
	if want := (recording.Broker{ID: "b1:8080", Reporting: true, Estimated: true, Traffic: traffic,
		CPU: recording.Usage{Usage: 20, Limit: 100}}); s.Brokers[0] != want {
		t.Errorf("broker = %+v", s.Brokers[0])
	}
	if f := r.open(t).Files[0]; f.Cluster != "east" || f.PulsarVersion != "4.2.4" || r.Samples != 31 {
		t.Errorf("%d samples of %+v", r.Samples, f.Start)
	}
}

// Without staleness markers the old owner's series lingers, and so does a split bundle's.
func TestMovesAndSplitsAreCountedOnce(t *testing.T) {
	for _, lingering := range []bool{false, true} {
		s := twoBrokers()
		s.NoStaleMarkers = lingering
		s.Bundle(at(1), "t/x"+whole, constant(40).Between(0, minute(10)))
		s.Bundle(at(2), "t/x"+whole, constant(30).Between(minute(10), minute(20)))
		s.Bundle(at(2), "t/x/0x00000000_0x80000000", constant(20).Between(minute(20), forever))
		s.Bundle(at(2), "t/x/0x80000000_0xffffffff", constant(10).Between(minute(20), forever))
		s.Bundle(at(1), "pulsar/system"+whole, constant(1))
		r := mustImport(t, s, halfHour())
		r.expect(t, "0: "+steady+" t/x=b1:40", "10: "+steady+" t/x=b2:30",
			"20: "+steady+" t/x/00_80=b2:20 t/x/80_ffffffff=b2:10")
		if got := r.compare(t).Recorded; got.BundlesMoved != 1 || got.TopicsMoved != 5 {
			t.Errorf("%d bundles and %d topics moved", got.BundlesMoved, got.TopicsMoved)
		}
	}
}

func TestMovingBundleKeepsItsRatesUntilItIsMeasured(t *testing.T) {
	s := twoBrokers()
	s.Bundle(at(1), "t/x"+whole, constant(40).Between(0, minute(9)))
	s.Bundle(at(2), "t/x"+whole, func(at int64) float64 {
		if v, ok := map[int64]float64{minute(10): 0, minute(11): 9000}[at]; ok {
			return v
		}
		return constant(50).Between(minute(12), minute(20))(at)
	})
	mustImport(t, s, halfHour()).expect(t, "0: "+steady+" t/x=b1:40", "9: "+steady+" t/x=:40",
		"10: "+steady+" t/x=b2:40", "12: "+steady+" t/x=b2:50", "20: "+steady+" t/x=:50", "22: "+steady)
}

func TestGapIsNeverZeroLoad(t *testing.T) {
	cluster := func(first, second promtest.Value) *promtest.Server {
		s := &promtest.Server{Scrape: 60}
		for i, v := range []promtest.Value{first, second} {
			s.Broker(at(i+1), fmt.Sprint("b", i+1), v.Always(20))
			s.Bundle(at(i+1), []string{"t/one", "t/two"}[i]+whole, v)
		}
		return s
	}
	up, gap := constant(100), constant(100).Except(minute(10), minute(20))
	t.Run("one broker", func(t *testing.T) {
		r := mustImport(t, cluster(up, up.Except(minute(5), minute(20))), halfHour())
		r.expect(t, "0: "+steady, "5: b1 b2? t/one=b1:100 t/two=b2:100", "10: gap", "15: b1 t/one=b1:100", "20: gap",
			"25: "+steady)
		r.says(t, "no data for 5m in total, and no other broker", "24% of the scrapes", "maxScrapeSize", "covers 61%")
		if c := r.compare(t); c.Segments != 3 {
			t.Errorf("%d segments: a missing broker must not be simulated as a failure", c.Segments)
		}
	})
	t.Run("all brokers", func(t *testing.T) {
		r := mustImport(t, cluster(gap, gap), halfHour())
		r.expect(t, "0: "+steady, "10: gap", "21: "+steady)
		r.says(t, "covers 68%")
		if c := r.compare(t); c.Segments != 2 {
			t.Errorf("%d segments", c.Segments)
		}
	})
	t.Run("repeated samples", func(t *testing.T) {
		s := cluster(gap, gap)
		s.NoStaleMarkers = true
		mustImport(t, s, halfHour()).expect(t, "0: "+steady, "12: gap", "21: "+steady)
	})
	t.Run("traffic without series", func(t *testing.T) {
		s := cluster(up, up)
		s.Broker(at(3), "b3", constant(20))
		s.Add("pulsar_broker_throughput_in", constant(1e5), at(3))
		s.Bundle(at(3), "t/x"+whole, constant(100).Except(minute(10), minute(12)))
		all := "t/one=b1:100 t/two=b2:100 t/x=b3:100"
		mustImport(t, s, halfHour()).expect(t, "0: b1 b2 b3 "+all, "10: b1 b2 b3? "+all, "12: b1 b2 b3 "+all)
	})
	t.Run("some series of a broker", func(t *testing.T) {
		s := twoBrokers()
		total := func(at int64) float64 { return map[bool]float64{true: 400, false: 700}[at < minute(15)] }
		s.Add("pulsar_broker_throughput_in", promtest.Value(total).Times(1000), at(1))
		s.Add("pulsar_broker_throughput_out", promtest.Value(total).Times(2000), at(1))
		for name, part := range map[string]float64{"t/x": 1.0 / 3, "t/y": 2.0 / 3} {
			rate := promtest.Value(func(at int64) float64 { return part * (total(at) - 100) })
			s.Bundle(at(1), name+whole, rate.Except(minute(5), minute(25)))
		}
		r, rest := mustImport(t, s, halfHour()), "b1 b2 t/one=b1:100 t/two=b2:100 "
		r.expect(t, "0: "+rest+"t/x=b1:100 t/y=b1:200", "15: "+rest+"t/x=b1:200 t/y=b1:400")
		r.says(t, "estimated from their broker's totals")
	})
	t.Run("short retention", func(t *testing.T) {
		late := constant(100).Between(minute(20), forever)
		mustImport(t, cluster(late, late), halfHour()).says(t, "no usable data before 2026-01-01 00:20 UTC")
	})
}

// The pod of b3 returns at another address, once after five minutes and once between two scrapes.
func TestMovesOffARestartedBrokerAreNotCounted(t *testing.T) {
	for back, want := range map[int64]string{15: "15", 10: "11"} {
		s := twoBrokers()
		for i, life := range []promtest.Value{constant(1).Between(0, minute(10)),
			constant(2).Between(minute(back), forever)} {
			s.Broker(at(3+i), "b3", life)
			s.Add("process_start_time_seconds", life.Times(1e6), at(3+i))
		}
		s.Bundle(at(3), "t/x"+whole, constant(40).Between(0, minute(10)))
		s.Bundle(at(1), "t/x"+whole, constant(40).Between(minute(10), forever))
		r, rest := mustImport(t, s, halfHour()), " t/one=b1:100 t/two=b2:100 t/x="
		r.expect(t, "0: b1 b2 b3"+rest+"b3:40", "10: b1 b2"+rest+"b1:40", want+": b1 b2 b3"+rest+"b1:40")
		if moved := r.compare(t).Recorded.BundlesMoved; moved != 0 {
			t.Errorf("%d bundles moved", moved)
		}
	}
}

// topicIn returns a partition whose hash starts with a hexadecimal digit.
func topicIn(digit uint32) string {
	for i := 0; ; i++ {
		if name := fmt.Sprint("persistent://t/n/orders-partition-", i); event.TopicHash(name)>>28 == digit {
			return name
		}
	}
}

func topicCluster() *promtest.Server {
	s := &promtest.Server{Scrape: 60}
	s.Broker(at(1), "b1", constant(20))
	s.Broker(at(2), "b2", constant(20))
	s.Topic(at(1), topicIn(0), constant(10))
	s.Topic(at(1), topicIn(3), constant(20).Between(0, minute(10)))
	s.Topic(at(2), topicIn(3), constant(20).Between(minute(10), forever))
	s.Topic(at(2), topicIn(8), constant(30))
	s.Topic(at(1), topicIn(11), constant(40))
	name, partition, _ := strings.Cut(topicIn(11), "-partition-")
	for _, remote := range []string{"west", "north"} {
		s.Add("pulsar_replication_rate_in", constant(1), at(1),
			promtest.Labels{"topic": name, "partition": partition, "remote_cluster": remote})
	}
	return s
}

func TestTopicsAreSummedInTheClustersBundles(t *testing.T) {
	o := halfHour()
	o.Cluster = Cluster{Name: "east", Bundles: func(_ context.Context, namespace string) ([]string, error) {
		return []string{namespace + "/0x00000000_0x10000000", namespace + "/0x10000000_0x90000000",
			namespace + "/0x90000000_0xffffffff"}, nil
	}}
	r := mustImport(t, topicCluster(), o)
	r.expect(t, "0: b1 b2 t/n/00_10=b1:10 t/n/10_90=b2:50 t/n/90_ffffffff=b1:42")
	r.says(t, "from topic metrics", "Known bundle boundaries")
	if b := r.samples(t)[0].Bundles[1]; b.Topics != 2 || b.Producers != 2 || b.Consumers != 4 {
		t.Errorf("bundle = %+v", b)
	}
}

// Pulsar 5.0.1 labels a segment's metrics with its whole name, whose hash gives its bundle.
func TestSegmentsAreSummedInTheirOwnBundles(t *testing.T) {
	s := &promtest.Server{Scrape: 60}
	s.Broker(at(1), "b1", constant(20))
	s.Broker(at(2), "b2", constant(20))
	s.Topic(at(1), "segment://t/n/clicks/0000-7fff-1", constant(10)) // hash 0xa7cb33bc
	s.Topic(at(2), "segment://t/n/clicks/8000-ffff-2", constant(30)) // hash 0x43d35811
	mustImport(t, s, halfHour()).expect(t, "0: b1 b2 t/n/40_80=b2:30 t/n/80_c0=b1:10")
}

func TestAssumedBundlesAreHalvedWhereOwnersDiffer(t *testing.T) {
	r, rest := mustImport(t, topicCluster(), halfHour()), " t/n/80_a0=b2:30 t/n/a0_c0=b1:42"
	r.expect(t, "0: b1 b2 t/n/00_40=b1:30"+rest, "12: b1 b2 t/n/00_20=b1:10 t/n/20_40=b2:20"+rest)
	r.says(t, "boundaries of 1 namespace are assumed: 4 equal ranges")
	if got := r.compare(t).Recorded; got.BundlesMoved != 1 || got.TopicsMoved != 1 {
		t.Errorf("%d bundles and %d topics moved", got.BundlesMoved, got.TopicsMoved)
	}
}

func TestTopicMetricsFillInWhereBundleMetricsAreMissing(t *testing.T) {
	s := &promtest.Server{Scrape: 60}
	for i, since := range []int64{0, minute(5)} {
		s.Broker(at(i+1), fmt.Sprint("b", i+1), constant(20))
		s.Topic(at(i+1), fmt.Sprintf("persistent://t/%d/a", i), constant(99))
		s.Bundle(at(i+1), fmt.Sprint("t/", i, whole), constant(100).Between(since, forever))
	}
	r := mustImport(t, s, halfHour())
	r.expect(t, "0: b1 b2 t/0=b1:100 t/1=b2:99", "5: b1 b2 t/0=b1:100 t/1=b2:100")
	r.says(t, "bundle metrics for 92%")
}

func TestLimitsComeFromTheClusterOrFromOverrides(t *testing.T) {
	s, o := twoBrokers(), halfHour()
	s.Add("pulsar_lb_bandwidth_in_usage", constant(10), at(1))
	o.Cluster = Cluster{Name: "renamed", Sample: recording.Sample{
		Policies: recording.Policies{AntiAffinity: []recording.Group{{Name: "g", Members: []string{"t/one"}}}},
		Brokers: []recording.Broker{{ID: "b1.example:8443", Reporting: true, CPU: recording.Usage{Limit: 800},
			BandwidthIn: recording.Usage{Limit: 1e7}}, {ID: "new:8443"}}}}
	o.Capacities = map[string]load.Capacity{"*": {BandwidthIn: 2e6}}
	r := mustImport(t, s, o)
	got := r.samples(t)[0]
	if b := got.Brokers; b[0].ID != "b1.example:8443" || b[0].Estimated || len(got.Policies.AntiAffinity) != 1 ||
		b[0].BandwidthIn != (recording.Usage{Usage: 1e6, Limit: 2e6}) ||
		b[0].CPU != (recording.Usage{Usage: 160, Limit: 800}) || b[1].CPU != b[0].CPU {
		t.Errorf("sample = %+v", got)
	}
	r.says(t, "8 cores: assumed to be the median for 1 broker", "no series of 1 broker", "2 Gbit/s: from flags")

	o.Cluster.Sample.Brokers, o.Cluster.StatsPeriod = o.Cluster.Sample.Brokers[1:], 5*time.Second
	mustImport(t, s, o).says(t, "it is not the one in the series", "none is applied", "up to 1m late")
}

func TestOverloadIsFoundWithoutLimits(t *testing.T) {
	s := &promtest.Server{Scrape: 60}
	for i := range 3 {
		rate := promtest.Value(func(at int64) float64 {
			if i == 0 && at >= minute(10) && at < minute(22) {
				return 950
			}
			return 300
		})
		s.Broker(at(i), fmt.Sprint("b", i), rate.Times(0.03))
		s.Add("pulsar_lb_bandwidth_in_usage", rate.Times(0.05), at(i))
		s.Add("pulsar_lb_bandwidth_out_usage", rate.Times(0.1), at(i))
		for k := range 10 {
			s.Bundle(at(i), fmt.Sprint("t/", i, k, whole), rate.Times(0.1))
		}
	}
	c := mustImport(t, s, halfHour()).compare(t)
	if math.Abs(c.Recorded.OverloadMinutes-12) > 0.1 || c.ReportedOverloadMinutes != 12 ||
		math.Abs(c.Recorded.PeakUtilization-0.95) > 0.02 || c.Simulated.OverloadMinutes > 6 {
		t.Errorf("overload: %v recorded at %v, %v reported, %v simulated", c.Recorded.OverloadMinutes,
			c.Recorded.PeakUtilization, c.ReportedOverloadMinutes, c.Simulated.OverloadMinutes)
	}
}

func TestOverloadIsUnknownWithoutUsage(t *testing.T) {
	s := &promtest.Server{Scrape: 60}
	for i := range 2 {
		s.Add("pulsar_topics_count", constant(5), at(i))
		s.Bundle(at(i), fmt.Sprint("t/", i, whole), constant(1000))
	}
	r := mustImport(t, s, halfHour())
	if r.says(t, "has no pulsar_lb_cpu_usage"); r.compare(t).UtilizationKnown {
		t.Error("the utilization is said to be known")
	}
}

func TestReplicatedSeriesAreMerged(t *testing.T) {
	s := twoBrokers()
	replica, otherJob := at(1), at(9)
	replica["prometheus_replica"] = "b"
	for _, target := range []promtest.Labels{replica, otherJob} {
		s.Broker(target, "b1", constant(20))
		s.Bundle(target, "t/one"+whole, constant(100))
	}
	r := mustImport(t, s, halfHour())
	r.expect(t, "0: "+steady)
	r.says(t, "duplicate series that differ in instance, prometheus_replica", "--selector")
}

func TestOneOfSeveralClustersMustBeChosen(t *testing.T) {
	const hostile = `we"st\'} or up{`
	s, other, o := twoBrokers(), at(3), halfHour()
	other["cluster"] = hostile
	s.Broker(other, "b3", constant(20))
	s.Bundle(other, "t/x"+whole, constant(7))
	_, err := tryImport(t.Context(), t, Access{URL: serve(t, s)}, o)
	parts := strings.Split(fmt.Sprint(err), "'")
	if len(parts) != 5 || !strings.HasSuffix(parts[0], "has series of 2 Pulsar clusters: choose one with --selector ") {
		t.Fatalf("error = %v", err)
	}
	o.Selector, err = ParseSelector(parts[3])
	check(t, err)
	mustImport(t, s, o).expect(t, "0: b3 t/x=b3:7")
	o.Selector, o.Cluster.Name = nil, hostile
	mustImport(t, s, o).expect(t, "0: b3 t/x=b3:7")
}

func TestSelectorForms(t *testing.T) {
	for _, text := range []string{`a="x y",b=~"c.*"`, ` { a = 'x y' , b=~c.* , } `, "a=`x y`, b=~'c.*'"} {
		if s, err := ParseSelector(text); err != nil || s.of("m") != `m{a="x y",b=~"c.*"}` {
			t.Errorf("%s: %v, %v", text, s, err)
		}
	}
	for _, text := range []string{"east", `a="x"} or up{b="y"`, "a==b", `a=~"("`, `a="\d"`, "__name__=up", "a=b c=d"} {
		if s, err := ParseSelector(text); err == nil || !strings.HasPrefix(err.Error(), "--selector") {
			t.Errorf("%s: %v, %v", text, s, err)
		}
	}
}

func TestLongPeriodIsReadOnceAMinute(t *testing.T) {
	s, o := twoBrokers(), halfHour()
	s.Scrape, o.Last, o.Step = 15, 7*time.Hour, 0
	r := mustImport(t, s, o)
	if r.says(t, "step of 1m (scrape interval: 15s)"); r.Samples != 7*60+1 {
		t.Errorf("%d samples", r.Samples)
	}
}

// The second of the change and that of the scrape are both unknown to the import.
func TestChangeIsDatedWithinThreeQuartersOfAScrapeInterval(t *testing.T) {
	const scrape = 30
	for _, offset := range []int64{0, 1, 14, 16, 29} {
		for _, beforeScrape := range []int64{0, scrape - 1} {
			s, o, change := twoBrokers(), halfHour(), minute(10)+offset-beforeScrape
			s.Scrape, s.Offset, o.Step = scrape, offset, 0
			s.Bundle(at(1), "t/x"+whole, constant(40).Between(change, forever))
			samples := mustImport(t, s, o).samples(t)
			i := slices.IndexFunc(samples, func(s recording.Sample) bool { return len(s.Bundles) == 3 })
			off := time.UnixMilli(samples[i].At).Sub(time.Unix(change, 0).Add(recordingDelay))
			if off.Abs() > 3*scrape*time.Second/4 {
				t.Errorf("scrapes at second %d, a change %ds earlier: off by %v", offset, beforeScrape, off)
			}
		}
	}
}

// The totals of b1 show 400 msg/s from the start or from minute 10, when its bundle t/x ends.
func TestEndedBundleDoesNotTakeOtherTraffic(t *testing.T) {
	for since, rate := range map[int64]float64{0: 250, minute(10): 10} {
		s := twoBrokers()
		x := constant(rate).Between(0, minute(10))
		total := promtest.Value(func(at int64) float64 {
			return map[bool]float64{true: 400, false: 100}[at >= since] + map[bool]float64{true: rate}[at < minute(10)]
		})
		s.Add("pulsar_broker_throughput_in", total.Times(1000), at(1))
		s.Add("pulsar_broker_throughput_out", total.Times(2000), at(1))
		s.Bundle(at(1), "t/x"+whole, x)
		mustImport(t, s, halfHour()).expect(t, fmt.Sprintf("0: %s t/x=b1:%v", steady, rate),
			fmt.Sprintf("10: %s t/x=:%v", steady, rate), "12: "+steady)
	}
}

func TestPeriodOfOneSampleIsRefused(t *testing.T) {
	o := halfHour()
	o.Last, o.Step = 10*time.Second, 0
	_, err := tryImport(t.Context(), t, Access{URL: serve(t, twoBrokers())}, o)
	if !strings.Contains(fmt.Sprint(err), "raise --last") {
		t.Errorf("error = %v", err)
	}
}
