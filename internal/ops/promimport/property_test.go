package promimport

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/ops/promimport/promtest"
	"github.com/ballast-lb/ballast/internal/sim/replay"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
	"github.com/ballast-lb/ballast/internal/ui/replayreport"
)

var histories = flag.Uint64("histories", 9, "seeds of TestReportOfRandomHistories")

// history is a cluster whose truth is known. Each namespace has one bundle of two topics.
type history struct {
	scrape        int64     // s
	idle          float64   // percent of each broker
	cores         []float64 // by broker
	rates         []float64 // msg/s by topic; 100 use 1% of a core
	surge         []float64 // added to them
	from, until   int64     // of the surge
	otherWork     float64   // percent of broker 1 that its host uses during the surge
	gaps          [][2]int64
	cpuGap        [2]int64 // of broker 0
	restart       int64    // when the last broker leaves for three minutes, and returns empty; 0 = never
	topicMetrics  bool
	bundleMetrics bool
}

const topicsPerBroker = 16

func (h *history) owner(topic int, at int64) int {
	last := len(h.cores) - 1
	if b := topic / topicsPerBroker; b < last || h.restart == 0 || at < h.restart {
		return b
	}
	return topic / 2 % last
}

func (h *history) rate(topic int, at int64) float64 {
	rate := h.rates[topic] * (1 + 0.05*math.Sin(float64(at/60+int64(topic))))
	if at >= h.from && at < h.until {
		rate += h.surge[topic]
	}
	return rate
}

// scraped returns 0, or NaN if the broker has no sample. The first samples are staggered.
func (h *history) scraped(b int, at int64) float64 {
	down := h.restart != 0 && b == len(h.cores)-1 && at >= h.restart && at < h.restart+180
	if down || at < epoch+int64(b%2)*h.scrape || at >= h.gaps[b][0] && at < h.gaps[b][1] {
		return math.NaN()
	}
	return 0
}

func (h *history) messages(b int, at int64) (sum float64) {
	for topic := range h.rates {
		if h.owner(topic, at) == b {
			sum += h.rate(topic, at)
		}
	}
	return sum + h.scraped(b, at)
}

// process is the percentage of its CPU that the broker itself uses.
func (h *history) process(b int, at int64) float64 {
	return min(100, h.idle+h.messages(b, at)/100/h.cores[b])
}

func (h *history) cpu(b int, at int64) float64 {
	if b == 1 && at >= h.from && at < h.until {
		return min(100, h.process(b, at)+h.otherWork)
	}
	return h.process(b, at)
}

func (h *history) server() *promtest.Server {
	s := &promtest.Server{Scrape: h.scrape}
	for b, cores := range h.cores {
		cpu := promtest.Value(func(at int64) float64 { return h.cpu(b, at) })
		total := promtest.Value(func(at int64) float64 { return h.messages(b, at) })
		used := map[int64]float64{epoch - h.scrape: 1e4}
		for at := int64(epoch); at <= minute(60); at += h.scrape {
			if used[at] = used[at-h.scrape]; !math.IsNaN(cpu(at)) {
				used[at] += float64(h.scrape) * cores * h.process(b, at) / 100
			} else {
				used[at] += float64(h.scrape) * cores * 0.4
			}
		}
		s.Add("process_cpu_seconds_total", func(at int64) float64 { return used[at] + h.scraped(b, at) }, at(b))
		s.Add("pulsar_broker_throughput_in", total.Times(1000), at(b))
		s.Add("pulsar_broker_throughput_out", total.Times(2000), at(b))
		if b == 0 {
			cpu = cpu.Except(h.cpuGap[0], h.cpuGap[1])
		}
		s.Broker(at(b), fmt.Sprint("b", b), cpu)
		for topic := 0; topic < len(h.rates); topic += 2 {
			if h.owner(topic, epoch) != b && h.owner(topic, forever) != b {
				continue
			}
			rate := func(topic int) promtest.Value {
				return func(at int64) float64 {
					if h.owner(topic, at) != b {
						return math.NaN()
					}
					return h.rate(topic, at) + h.scraped(b, at)
				}
			}
			for k := topic; k < topic+2 && h.topicMetrics; k++ {
				s.Topic(at(b), topicName(k), rate(k))
			}
			if first, second := rate(topic), rate(topic+1); h.bundleMetrics {
				s.Bundle(at(b), fmt.Sprint("t/n", topic/2, whole), func(at int64) float64 { return first(at) + second(at) })
			}
		}
	}
	return s
}

func topicName(topic int) string { return fmt.Sprintf("persistent://t/n%d/topic-%d", topic/2, topic) }

// calmHistory has brokers at the same utilization, without a gap or a surge.
func calmHistory(idle, percent float64, cores ...float64) *history {
	h := &history{scrape: 60, idle: idle, cores: cores, gaps: make([][2]int64, len(cores)), topicMetrics: true,
		from: minute(15), until: minute(30), surge: make([]float64, topicsPerBroker*len(cores))}
	for topic := range h.surge {
		h.rates = append(h.rates, 100*(percent-idle)*cores[topic/topicsPerBroker]/topicsPerBroker)
	}
	return h
}

// raise adds percentage points of their brokers to some topics during the surge.
func (h *history) raise(first, count int, percent float64) *history {
	for topic := first; topic < first+count; topic++ {
		h.surge[topic] = 100 * percent * h.cores[topic/topicsPerBroker] / float64(count)
	}
	return h
}

// randomHistory is calm, has a surge of one broker's topics, or has a topic that overloads every broker.
func randomHistory(seed uint64) (h *history, hot bool) {
	r := rand.New(rand.NewPCG(seed, 1))
	cores := []float64{4, 4, 4, 4}
	for b := range cores {
		cores[b] = []float64{2, 3.5, 4, 4, 4, 8}[r.IntN(6)]
	}
	h = calmHistory(15*r.Float64(), 30+25*r.Float64(), cores...)
	h.scrape, h.from = []int64{30, 60}[r.IntN(2)], minute(12)+r.Int64N(300)
	h.until = h.from + 480 + r.Int64N(480)
	h.topicMetrics = r.IntN(4) > 0
	h.bundleMetrics = !h.topicMetrics || r.IntN(3) == 0
	b := r.IntN(len(cores) - 1)
	switch hot = seed%3 == 2; {
	case hot:
		h.raise(b*topicsPerBroker, 1, (92-h.idle+10*r.Float64())*max(cores[0], cores[1], cores[2], cores[3])/cores[b])
	case seed%3 == 1:
		h.raise(b*topicsPerBroker, topicsPerBroker, 35+30*r.Float64())
	}
	gap := minute(5) + r.Int64N(1500)
	switch r.IntN(5) {
	case 0:
		h.gaps[r.IntN(len(cores))] = [2]int64{gap, gap + 60 + r.Int64N(540)}
	case 1:
		for b, end := 0, gap+60+r.Int64N(420); b < len(cores); b++ {
			h.gaps[b] = [2]int64{gap, end}
		}
	case 2:
		h.cpuGap = [2]int64{gap, gap + 600}
	case 3:
		h.restart = gap
	}
	return h, hot
}

// truth is what the brokers had at their scrapes within a period.
func (h *history) truth(o Options) (minutes, peak float64, episodes int) {
	before := false
	for at := roundUp(o.Until.Add(-o.Last).Unix(), h.scrape); at <= o.Until.Unix(); at += h.scrape {
		highest := 0.0
		for b := range h.cores {
			if cpu := h.cpu(b, at) / 100; cpu > highest {
				highest = cpu
			}
		}
		overloaded := highest > scoreboard.Overloaded
		if overloaded && !before {
			episodes++
		}
		if peak, before = max(peak, highest), overloaded; overloaded {
			minutes += float64(h.scrape) / 60
		}
	}
	return minutes, peak, episodes
}

func (h *history) options(from, until int64) Options {
	return Options{Last: time.Duration(until-from) * time.Second, Until: time.Unix(until, 0), Bundles: 1,
		StatsPeriod: time.Minute}
}

func TestReportOfRandomHistories(t *testing.T) {
	// These have unequal brokers, whose sizes are inferred just before a hot topic, after a CPU gap and across an outage.
	seeds := map[uint64]bool{62: true, 179: true, 413: true}
	for seed := range *histories {
		seeds[seed] = true
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			h, hot := randomHistory(seed)
			r := rand.New(rand.NewPCG(seed, 2))
			o := h.options(epoch-60+r.Int64N(1+[]int64{120, 1000}[r.IntN(2)]), minute(24)+r.Int64N(720))
			imported := mustImport(t, h.server(), o)
			c := imported.compare(t)
			report := replayreport.New(c)
			defer func() {
				if t.Failed() {
					t.Log(report.Text())
				}
			}()
			minutes, peak, episodes := h.truth(o)
			slack := float64(2*h.scrape) / 60 * float64(episodes)
			if math.Abs(c.Recorded.OverloadMinutes-minutes) > slack+1e-6 || math.Abs(c.Recorded.PeakUtilization-peak) > 0.02 {
				t.Errorf("recorded %.1f minutes at %.3f, want %.1f at %.3f", c.Recorded.OverloadMinutes,
					c.Recorded.PeakUtilization, minutes, peak)
			}
			if minutes == 0 && (!strings.HasPrefix(report.Verdict, "No broker reported overload") || c.EpisodeCount > 0) {
				t.Error("a calm cluster is not reported as calm")
			}
			if h.restart == 0 && c.Recorded.TopicsMoved > 0 {
				t.Errorf("%d recorded moves of topics, want none", c.Recorded.TopicsMoved)
			}
			if hot {
				h.expectNoCure(t, o, report, slack)
			}
			if h.restart != 0 {
				return // the simulated brokers place its bundles differently
			}
			kept, err := replay.Compare(t.Context(), imported.open(t),
				replay.Options{Strategy: scoreboard.NoBalancer(), Progress: func(float64) {}})
			check(t, err)
			if was, is := kept.Recorded, kept.Simulated; math.Abs(was.OverloadMinutes-is.OverloadMinutes) > 1e-6 ||
				math.Abs(was.PeakUtilization-is.PeakUtilization) > 0.005 {
				t.Errorf("the recorded owners give %.1f minutes at %.3f", is.OverloadMinutes, is.PeakUtilization)
			}
		})
	}
}

// expectNoCure checks that a report leaves the overload of the hot topic, or admits that it does not know the topics.
func (h *history) expectNoCure(t *testing.T, o Options, r replayreport.Report, slack float64) {
	t.Helper()
	from, until := max(h.from, o.Until.Add(-o.Last).Unix()), min(h.until, o.Until.Unix())
	hot, _, _ := h.truth(h.options(from, until))
	bound := r.Expected.OverloadMinutes.High
	if h.topicMetrics {
		bound = r.Expected.OverloadMinutes.Low
	}
	if bound < hot-slack {
		t.Errorf("%.1f minutes are said to remain, but the topic is hot for %.1f", bound, hot)
	}
}

func TestEpisodesSayWhatWouldHaveHelped(t *testing.T) {
	calm := func() *history { return calmHistory(4, 45, 4, 4, 4, 4) }
	with := func(h *history, topics, bundles bool) *history {
		h.topicMetrics, h.bundleMetrics = topics, bundles
		return h
	}
	const hotTopic = "Ballast would not have helped. Brokers reported 15m of overload, because " +
		"persistent://t/n8/topic-16 needs"
	for name, c := range map[string]struct {
		history        *history
		remedy         replay.Remedy
		verdict, cause string
	}{
		"moves": {calm().raise(16, 4, 50), replay.Moves, "In simulation, Ballast cuts overload from 15m to 1m or less",
			"t/n8 from 5% to 30%"},
		"split": {calmHistory(4, 22, 4, 4, 4, 4).raise(16, 2, 90), replay.Split, "In simulation, Ballast cuts overload",
			"The bundle t/n8" + whole},
		"hot topic": {calm().raise(16, 1, 90), replay.Partitions, hotTopic, "topic-16 from 3% to "},
		"hot topic, both metrics": {with(calm().raise(16, 1, 90), true, true), replay.Partitions, hotTopic,
			"topic-16 from"},
		"hot topic, bundle metrics": {with(calm().raise(16, 1, 90), false, true), replay.Split,
			"Brokers reported 15m of overload. Ballast would have helped only if",
			"assumes that its topics are equally busy"},
		"brokers": {calm().raise(0, 16, 48).raise(16, 16, 48).raise(32, 16, 48).raise(48, 16, 48), replay.Brokers,
			"Ballast would not have helped. Brokers reported 15m of overload, because the cluster needs more brokers",
			"The overload also reached 3 other brokers"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := replayreport.New(mustImport(t, c.history.server(), c.history.options(minute(5), minute(35))).compare(t))
			if len(r.Episodes) == 0 || !strings.HasPrefix(r.Verdict, c.verdict) || !strings.Contains(r.Text(), c.cause) {
				t.Fatalf("want %q and %q:\n%s", c.verdict, c.cause, r.Text())
			}
			e := r.Episodes[0]
			if r.EpisodeCount != 1 || e.Contributors[0].Utilization > e.PeakUtilization+1e-9 ||
				r.Simulated.PeakUtilization > 1 || c.remedy == replay.Brokers && e.BrokersToAdd != 1 {
				t.Errorf("want one episode, and no CPU above 100%%:\n%s", r.Text())
			}
			if e.Remedy != c.remedy || e.Resource != "cpu" || e.From.Sub(time.Unix(minute(15), 0)).Abs() > time.Minute ||
				e.Broker != "b1:8080" && c.remedy != replay.Brokers {
				t.Errorf("episode = %+v", e)
			}
		})
	}
}

// The broker's size is inferred from its process's CPU time, which the other work must not shrink.
func TestOtherWorkOnTheHostIsNotBlamedOnTraffic(t *testing.T) {
	// Other work that is there from the start also raises the price of traffic, so less of it is found.
	for minutes, found := range map[[2]int64]float64{{8, 40}: 0.37, {0, 24}: 0.2} {
		h := calmHistory(4, 50, 4, 4, 4)
		h.otherWork, h.from, h.until = 42, minute(minutes[0]), minute(minutes[1])
		imported := mustImport(t, h.server(), h.options(minute(1), minute(32)))
		imported.says(t, "CPU limits are 4 cores")
		r := replayreport.New(imported.compare(t))
		if len(r.Episodes) != 1 || r.Episodes[0].Remedy != replay.Host || r.Episodes[0].Unexplained < found ||
			r.Episodes[0].Unexplained > 0.45 || strings.Contains(r.Verdict, "cuts overload") {
			t.Errorf("other work in the minutes %v:\n%s", minutes, r.Text())
		}
	}
}

func TestBusyBrokerThatFailsItsScrapesMayHideOverload(t *testing.T) {
	for percent, warned := range map[float64]bool{50: false, 80: true} {
		h := calmHistory(4, percent, 4, 4)
		h.gaps[1] = [2]int64{minute(4), minute(8)}
		notes := mustImport(t, h.server(), h.options(minute(1), minute(10))).Notes
		if strings.Contains(fmt.Sprint(notes.Warnings), "Overload may be missing") != warned {
			t.Errorf("at %v%%, warnings = %q", percent, notes.Warnings)
		}
	}
}

func TestGapInTheCPUSeriesKeepsTheTraffic(t *testing.T) {
	h := calmHistory(4, 40, 4, 4, 4).raise(0, 16, 50)
	o := h.options(minute(5), minute(35))
	want := mustImport(t, h.server(), o).compare(t).Recorded
	h.cpuGap = [2]int64{minute(10), minute(33)}
	s := h.server()
	s.NoStaleMarkers = true
	r := mustImport(t, s, o)
	r.says(t, "For 23m in total, brokers had traffic but no pulsar_lb_cpu_usage")
	if c := r.compare(t); c.Segments != 1 || math.Abs(c.Recorded.MeanImbalance-want.MeanImbalance) > 0.02 ||
		c.Recorded.OverloadMinutes != want.OverloadMinutes || c.ReportedPeak > want.PeakUtilization+0.02 {
		t.Errorf("%d segments, imbalance %.2f and %v minutes of overload; want %.2f and %v", c.Segments,
			c.Recorded.MeanImbalance, c.Recorded.OverloadMinutes, want.MeanImbalance, want.OverloadMinutes)
	}
}

func TestBrokerWithoutAnyCPUSeriesIsNotLeftOut(t *testing.T) {
	h := calmHistory(4, 40, 4, 4, 4).raise(0, 16, 50)
	h.cpuGap = [2]int64{0, forever}
	s, o := h.server(), h.options(minute(5), minute(35))
	s.Add("pulsar_lb_bandwidth_in_usage", constant(2), at(0))
	elsewhere := at(7)
	elsewhere["cluster"] = "other"
	s.Add("pulsar_broker_throughput_in", constant(1e6), elsewhere)
	r := replayreport.New(mustImport(t, s, o).compare(t))
	if r.Recorded.Brokers != 3 || !strings.Contains(r.Verdict, "lacks the CPU usage of some brokers for 30m") {
		t.Errorf("without its size:\n%s", r.Text())
	}
	o.Capacity.CPU = 400
	if r = replayreport.New(mustImport(t, s, o).compare(t)); math.Abs(r.Recorded.OverloadMinutes-15) > 1 {
		t.Errorf("with its size:\n%s", r.Text())
	}
}

// A split separates two topics of 45%, but one of them then has no place.
func TestSecondLargeTopicOfABundleLimitsTheSaving(t *testing.T) {
	for name, h := range map[string]*history{
		"the others have such a topic too": calmHistory(2, 3, 4, 4, 4).raise(0, 2, 90).raise(16, 1, 45).raise(32, 1, 45),
		"the others are half as large":     calmHistory(2, 3, 8, 4, 4).raise(0, 2, 90),
	} {
		r := replayreport.New(mustImport(t, h.server(), h.options(minute(5), minute(35))).compare(t))
		if len(r.Episodes) == 0 || r.Episodes[0].Remedy != replay.Partitions ||
			!strings.HasPrefix(r.Verdict, "Ballast would not have helped") {
			t.Errorf("%s:\n%s", name, r.Text())
		}
	}
}

func TestPeriodThatBeginsWithTheFirstScrapesMovesNothing(t *testing.T) {
	h := calmHistory(4, 55, 4, 4, 4, 4)
	if c := mustImport(t, h.server(), h.options(epoch-10, minute(15))).compare(t); c.Simulated.TopicsMoved > 0 ||
		c.Simulated.PeakUtilization > 0.58 {
		t.Errorf("%d topics moved, at a peak of %.2f", c.Simulated.TopicsMoved, c.Simulated.PeakUtilization)
	}
}

func TestOverloadOfABrokerWithoutTrafficSeriesCountsOnBothSides(t *testing.T) {
	s := twoBrokers()
	s.Broker(at(3), "b3", constant(95))
	s.Add("pulsar_broker_throughput_in", constant(1e6), at(3))
	r := replayreport.New(mustImport(t, s, halfHour()).compare(t))
	if r.Recorded.OverloadMinutes != 30 || r.Expected.OverloadMinutes.Low != 30 ||
		!strings.Contains(r.Verdict, "cannot tell whether Ballast would have helped") {
		t.Error(r.Text())
	}
}
