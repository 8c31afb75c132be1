package culprit

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

var noon = time.Date(2027, 1, 3, 12, 0, 0, 0, time.UTC)

const wholeRange = "/0x00000000_0xffffffff"

// topic returns one with 1 kB messages in batches of ten, and one subscription that keeps up.
func topic(namespace, name string, bytesIn float64) cluster.ActiveTopic {
	return cluster.ActiveTopic{Topic: "persistent://" + namespace + "/" + name, Bundle: namespace + wholeRange,
		Rates: cluster.Rates{bytesIn, bytesIn, bytesIn / 500}, Profile: cluster.TopicProfile{Batch: 10}}
}

// calm returns ten topics of 10 kB/s in each namespace.
func calm(namespaces ...string) (all []cluster.ActiveTopic) {
	for _, namespace := range namespaces {
		for i := range 10 {
			all = append(all, topic(namespace, fmt.Sprint("t", i), 10e3))
		}
	}
	return all
}

func scaled(all []cluster.ActiveTopic, part string, factor float64) []cluster.ActiveTopic {
	all = slices.Clone(all)
	for i := range all {
		if r := &all[i].Rates; strings.Contains(all[i].Topic, part) {
			*r = cluster.Rates{r[0] * factor, r[1] * factor, r[2] * factor}
		}
	}
	return all
}

func changed(all []cluster.ActiveTopic, change func(*cluster.ActiveTopic)) []cluster.ActiveTopic {
	all = slices.Clone(all)
	change(&all[0])
	return all
}

func readings(before, now []cluster.ActiveTopic) *Readings {
	var bundles []string
	for _, t := range before {
		bundles = append(bundles, t.Bundle)
	}
	return &Readings{Listed: now, ListedAt: noon, Interval: time.Minute, Current: true,
		Baseline: NewBaseline(before, slices.Compact(bundles), noon.Add(-time.Hour))}
}

func TestHeadlines(t *testing.T) {
	usual := calm("shop/orders", "shop/clicks", "iot/sensors")
	partitions := slices.Clone(usual)
	for i := range 4 {
		partitions = append(partitions, topic("shop/orders", fmt.Sprint("p-partition-", i), 5e3))
	}
	fanOut := changed(usual, func(t *cluster.ActiveTopic) { t.Rates[1] *= 8 })
	for _, x := range []struct {
		name        string
		before, now []cluster.ActiveTopic
		measure     TrafficMeasure
		want        string
		reads       bool
	}{
		{name: "one runaway topic", before: usual, now: scaled(usual, "clicks/t3", 50),
			want: "Topic shop/clicks/t3 grew from 20 kB/s to 1 MB/s."},
		{name: "a runaway that displaces its neighbors", before: usual,
			now:  scaled(scaled(usual, "", 0.7), "clicks/t3", 15),
			want: "Topic shop/clicks/t3 grew from 20 kB/s to 210 kB/s."},
		{name: "a new topic", before: usual, now: append(slices.Clone(usual), topic("shop/orders", "new", 200e3)),
			want: "Topic shop/orders/new grew from 0 B/s to 400 kB/s."},
		{name: "partitions", before: partitions, now: scaled(partitions, "p-partition", 10),
			want: "Topic shop/orders/p grew from 40 kB/s to 400 kB/s."},
		{name: "a namespace", before: usual, now: scaled(usual, "iot/", 3),
			want: "Namespace iot/sensors grew from 200 kB/s to 600 kB/s."},
		{name: "everything", before: usual, now: scaled(usual, "", 2.5),
			want: "All traffic grew alike, from 600 kB/s to 1.5 MB/s."},
		{name: "everything, although a topic was once busier", before: scaled(usual, "orders/t0", 40),
			now: scaled(usual, "", 3.6), want: "All traffic grew alike, from 1.4 MB/s to 2.2 MB/s."},
		{name: "the only namespace", before: calm("a/b"), now: scaled(calm("a/b"), "", 2),
			want: "All traffic grew alike, from 200 kB/s to 400 kB/s."},
		{name: "a runaway amid general growth", before: usual, now: scaled(scaled(usual, "", 2), "orders/t1", 20),
			want: "Topic shop/orders/t1 grew from 20 kB/s to 800 kB/s."},
		{name: "a hot topic gets hotter", before: scaled(usual, "orders/t0", 200), now: scaled(usual, "orders/t0", 270),
			want: "Topic shop/orders/t0 grew from 4 MB/s to 5.4 MB/s."},
		{name: "nothing", before: usual, now: usual, want: "No topic or namespace grew."},
		{name: "nothing, with a heavy topic", before: scaled(usual, "orders/t0", 29), now: scaled(usual, "orders/t0", 29),
			want: "No topic or namespace grew. Topic shop/orders/t0 carries 50% of the broker's traffic (580 kB/s)."},
		{name: "bundles arrive", before: calm("a/b"), now: calm("a/b", "c/d"),
			want: "Bundles from other brokers brought 50% of the traffic."},
		{name: "a reader starts over", before: usual, reads: true,
			now:  changed(usual, func(t *cluster.ActiveTopic) { t.Rates[1] = 990e3 }),
			want: "Topic shop/orders/t0 grew from 20 kB/s to 1 MB/s."},
		{name: "the producers of a wide fan-out", before: fanOut, now: scaled(fanOut, "orders/t0", 10),
			want: "Topic shop/orders/t0 grew from 90 kB/s to 900 kB/s."},
		{name: "a producer stops batching", before: scaled(usual, "orders/t0", 3), measure: MeasureEntries,
			now:  changed(scaled(usual, "orders/t0", 3), func(t *cluster.ActiveTopic) { t.Profile.Batch = 1 }),
			want: "Topic shop/orders/t0 grew from 6 to 60 entries/s without batching."},
		{name: "larger messages cost CPU", before: usual, measure: MeasureEntries,
			now:  changed(usual, func(t *cluster.ActiveTopic) { t.Rates[0], t.Rates[1] = 1e6, 1e6 }),
			want: "Topic shop/orders/t0 grew from 20 kB/s to 2 MB/s."},
	} {
		t.Run(x.name, func(t *testing.T) {
			f := FindingOf(Explain(readings(x.before, x.now), x.measure))
			if f.Headline() != x.want {
				t.Errorf("got  %s\nwant %s", f.Headline(), x.want)
			}
			if c := f.Culprit(); (c != nil && c.Reads) != x.reads {
				t.Errorf("the culprit is %+v, want Reads=%t", c, x.reads)
			}
		})
	}
}

func TestOnlyOutstandingGrowthIsBlamed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var before, now []cluster.ActiveTopic
		growth, total := rapid.Float64Range(1, 5).Draw(t, "growth"), 0.0
		for i := range rapid.IntRange(8, 60).Draw(t, "topics") {
			namespace := fmt.Sprint("t/n", rapid.IntRange(0, 4).Draw(t, "namespace"))
			rate, noise := rapid.Float64Range(1e4, 1e5).Draw(t, "rate"), rapid.Float64Range(0.85, 1.15).Draw(t, "noise")
			before = append(before, topic(namespace, fmt.Sprint("t", i), rate))
			now, total = append(now, topic(namespace, fmt.Sprint("t", i), rate*growth*noise)), total+rate*growth
		}
		if f := FindingOf(Explain(readings(before, now), MeasureBytes)); f.Pattern == PatternConcentrated {
			t.Fatalf("uniform growth is blamed on somebody: %s", f.Text)
		}
		now[0].Rates[0], now[0].Rates[1] = now[0].Rates[0]+total, now[0].Rates[1]+total
		f := FindingOf(Explain(readings(before, now), MeasureBytes))
		if f.Pattern != PatternConcentrated || f.Culprit().Topic != now[0].Topic {
			t.Fatalf("%s has doubled the traffic, but: %s", now[0].Topic, f.Text)
		}
	})
}

func TestStatisticsThatPredateTheTroubleRuleNothingOut(t *testing.T) {
	usual := calm("shop/orders", "shop/clicks", "iot/sensors")
	liveOf := func(all []cluster.ActiveTopic) map[string]cluster.Rates { // three topics of each namespace
		live := map[string]cluster.Rates{}
		for i, x := range all {
			if i%10 < 3 {
				live[x.Topic] = x.Rates
			}
		}
		return live
	}
	for want, live := range map[string]map[string]cluster.Rates{
		"": liveOf(scaled(usual, "clicks/t9", 50)),
		"Topic shop/clicks/t1 grew from 20 kB/s to 1 MB/s.":     liveOf(scaled(usual, "clicks/t1", 50)),
		"Namespace iot/sensors grew from 200 kB/s to 600 kB/s.": liveOf(scaled(usual, "iot/", 3)),
		"All traffic grew alike, from 600 kB/s to 3 MB/s.":      liveOf(scaled(usual, "", 5)),
	} {
		r := readings(usual, usual)
		r.Current, r.Live = false, live
		if got := FindingOf(Explain(r, MeasureBytes)).Headline(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestFewLiveReadingsBlameNeitherTooLittleNorTooMuch(t *testing.T) {
	usual := calm("shop/orders", "iot/sensors")
	for i := range 4 {
		usual = append(usual, topic("shop/orders", fmt.Sprint("p-partition-", i), 10e3))
	}
	for want, read := range map[string][]cluster.ActiveTopic{
		"Namespace iot/sensors grew from 200 kB/s to 560 kB/s.": usual[10:12],
		"Topic shop/orders/p grew from 80 kB/s to 800 kB/s.":    usual[20:23],
	} {
		r := readings(usual, usual)
		r.Current, r.Live = false, map[string]cluster.Rates{}
		for _, x := range scaled(read, "", 10) {
			r.Live[x.Topic] = x.Rates
		}
		if got := FindingOf(Explain(r, MeasureBytes)).Headline(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestOneHotBundleDoesNotStandForItsNamespace(t *testing.T) {
	usual := calm("a/b", "c/d")
	for i := range 4 {
		usual[i].Bundle = "a/b/0x00000000_0x10000000"
	}
	r := readings(usual, usual)
	r.Current, r.Live = false, map[string]cluster.Rates{}
	for _, x := range scaled(usual[:4], "", 10) {
		r.Live[x.Topic] = x.Rates
	}
	want := "Namespace a/b grew from 200 kB/s to 920 kB/s."
	if got := FindingOf(Explain(r, MeasureBytes)).Headline(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestATopicIsNotBlamedForBeingTheOneThatWasRead(t *testing.T) {
	usual := slices.Concat(calm("a/b")[:4], calm("c/d")[:4], calm("e/f")[:4])
	for _, x := range []struct {
		read []cluster.ActiveTopic
		want string
	}{
		{scaled(usual[:1], "", 8), ""},
		{scaled([]cluster.ActiveTopic{usual[0], usual[4]}, "", 3.6), ""},
		{scaled(usual[:2], "t0", 8), "Topic a/b/t0 grew from 20 kB/s to 160 kB/s."},
		{scaled(usual[:1], "", 30), "Topic a/b/t0 grew from 20 kB/s to 600 kB/s."},
	} {
		r := readings(usual, usual)
		r.Current, r.Live = false, map[string]cluster.Rates{}
		for _, read := range x.read {
			r.Live[read.Topic] = read.Rates
		}
		if f := FindingOf(Explain(r, MeasureBytes)); Conclusive(&f.Attribution) != (x.want != "") ||
			x.want != "" && f.Headline() != x.want {
			t.Errorf("got %q (%s), want %q", f.Headline(), f.Pattern, x.want)
		}
	}
}

func TestCountersSinceLoadingStandInForABaseline(t *testing.T) {
	aged := func(age time.Duration) *Readings {
		listed := scaled(calm("a/b"), "t0", 30)
		for i := range listed {
			earlier := 10e3 * (age - 90*time.Second).Seconds()
			listed[i].Profile.ConnectedAt = noon.Add(-age).UnixMilli()
			listed[i].Profile.Totals = cluster.Rates{earlier + 60*listed[i].Rates[0], earlier + 60*listed[i].Rates[1]}
		}
		return &Readings{Listed: listed, ListedAt: noon, Interval: time.Minute, Current: true}
	}
	for age, want := range map[time.Duration]string{
		time.Hour:       "Topic a/b/t0 grew from 20 kB/s to 600 kB/s.",
		3 * time.Minute: "Topic a/b/t0 carries 77% of the broker's traffic (600 kB/s).",
	} {
		if got := FindingOf(Explain(aged(age), MeasureBytes)).Headline(); got != want {
			t.Errorf("after %s: got %q, want %q", age, got, want)
		}
	}
}

func TestABaselineWithoutBatchSizesHidesNoGrowth(t *testing.T) {
	before := calm("a/b")
	for i := range before {
		before[i].Profile.Batch = 0
	}
	f := FindingOf(Explain(readings(before, scaled(calm("a/b"), "t3", 5)), MeasureEntries))
	if want := "Topic a/b/t3 grew from 2 to 10 entries/s."; f.Text != want {
		t.Errorf("got %q, want %q", f.Text, want)
	}
}

func TestTheBaselinePredatesTheSurge(t *testing.T) {
	var s Baselines
	old, recent := NewBaseline(nil, nil, noon.Add(-time.Hour)), NewBaseline(nil, nil, noon)
	s.Add(old, time.Minute)
	s.Add(recent, time.Minute)
	if s.Before(noon.Add(time.Minute), time.Minute) != old || s.Before(noon.Add(time.Hour), time.Minute) != recent {
		t.Error("want the older baseline just after the newer one, and the newer one later")
	}
}

func TestLiveRatesSkipResetsAndTheTimeBeforeTheOnset(t *testing.T) {
	var c Counters
	for second, total := range []float64{0, 10, 20, 30, 130, 230, 330} {
		at := noon.Add(time.Duration(second) * time.Second)
		c.Add("surging", at, cluster.Rates{total})
		c.Add("reloaded", at, cluster.Rates{float64(second % 6)})
	}
	c.Add("read long ago", noon.Add(-time.Minute), cluster.Rates{})
	c.Add("read long ago", noon.Add(6*time.Second), cluster.Rates{1})
	if got := c.Rates(noon.Add(3 * time.Second)); len(got) != 1 || got["surging"][0] != 100 {
		t.Errorf("got %v, want only the surging topic, at 100", got)
	}
}

// runaway returns the finding for a topic that has grown from 10 kB/s to 900 kB/s, beside 90 kB/s of others.
func runaway(name string, change func(*cluster.ActiveTopic), m TrafficMeasure, p Parties) *Finding {
	before := calm("a/b")
	before[0].Topic = "persistent://a/b/" + name
	a := Explain(readings(before, changed(scaled(before, name, 90), change)), m)
	p.Fraction = 1
	Name(a, map[string]Parties{a.Contributors[0].Topic: p})
	return FindingOf(a)
}

func unchanged(*cluster.ActiveTopic) {}

func replaying(t *cluster.ActiveTopic) { t.Rates[0], t.Rates[1] = 10e3, 1790e3 }

func parties(producers []float64, subscriptions ...cluster.TopicSubscription) (p Parties) {
	for i, bytes := range producers {
		p.Producers = append(p.Producers, cluster.TopicClient{Name: fmt.Sprint("p", i), Address: "10.0.0.1:5", Bytes: bytes})
	}
	for _, s := range subscriptions {
		s.Consumers = []cluster.TopicClient{{Address: "10.0.0.2:6"}}
		p.Subscriptions = append(p.Subscriptions, s)
	}
	return p
}

func TestClientsAreNamedOnlyIfTheirRatesRankThem(t *testing.T) {
	const grew = "Topic a/b/hot grew from 20 kB/s to 1.8 MB/s"
	live, replay := cluster.TopicSubscription{Name: "live", Bytes: 10e3}, cluster.TopicSubscription{Name: "replay"}
	behind := replay
	behind.Backlog = 1e6
	for _, x := range []struct {
		change  func(*cluster.ActiveTopic)
		parties Parties
		want    string
	}{
		{unchanged, parties([]float64{10e3}), ", sent by producer p0 at 10.0.0.1:5."},
		{unchanged, parties([]float64{890e3, 10e3}), ", sent most by producer p0 at 10.0.0.1:5."},
		{unchanged, parties([]float64{10e3, 0}), "."},
		{replaying, parties([]float64{10e3}, live, behind), ", read most by subscription replay at 10.0.0.2:6."},
		{replaying, parties([]float64{10e3}, live, replay), "."},
	} {
		if got := runaway("hot", x.change, MeasureBytes, x.parties).Text; got != grew+x.want {
			t.Errorf("got  %s\nwant %s", got, grew+x.want)
		}
	}
}

func TestAdvice(t *testing.T) {
	one := parties([]float64{900e3}, cluster.TopicSubscription{Name: "s", Bytes: 900e3})
	four := one
	four.Partitions = 4
	hot := runaway("hot", unchanged, MeasureBytes, one)
	partitioned := runaway("hot-partition-1", unchanged, MeasureBytes, four)
	reader := runaway("hot", replaying, MeasureBytes, parties([]float64{10e3},
		cluster.TopicSubscription{Name: "-it's", Bytes: 1780e3}, cluster.TopicSubscription{Name: "live", Bytes: 10e3}))
	single := func(t *cluster.ActiveTopic) { t.Profile.Batch = 1 }
	for _, x := range []struct {
		name     string
		finding  *Finding
		capacity Capacity
		want     string // in its command, or else in its text; "" = no advice
	}{
		// Half of 1.98 MB/s, less 180 kB/s of the other topics, is 405 kB/s in each direction.
		{"no partitions", hot, Capacity{Fits: 0.5, Spare: 9},
			"pulsar-admin topicPolicies set-publish-rate persistent://a/b/hot --byte-publish-rate 400000"},
		{"partitions", partitioned, Capacity{Fits: 0.5, Spare: 9},
			"pulsar-admin topics update-partitioned-topic persistent://a/b/hot --partitions 12"},
		{"partitions without a broker to take them", partitioned, Capacity{Fits: 0.5}, "set-publish-rate"},
		{"a reader", reader, Capacity{Fits: 0.5},
			`set-subscription-dispatch-rate persistent://a/b/hot --subscription='-it'\''s' --byte-dispatch-rate 790000`},
		{"one fast unbatched producer", runaway("hot", single, MeasureEntries, one), Capacity{Fits: 0.5},
			"Enable batching in the producers of a/b/hot"},
		{"many slow ones", runaway("hot", single, MeasureEntries, parties(make([]float64, 500))), Capacity{Fits: 0.5},
			"set-publish-rate"},
		{"a non-persistent topic", runaway("hot", func(t *cluster.ActiveTopic) { t.Topic = "non-" + t.Topic }, MeasureBytes,
			one), Capacity{Fits: 0.5}, ""},
		{"it fits", hot, Capacity{Fits: 1}, ""},
		{"the others fill the broker", hot, Capacity{Fits: 0.1}, ""},
		{"a namespace", FindingOf(Explain(readings(calm("a/b", "c/d"), scaled(calm("a/b", "c/d"), "c/d", 5)), "")),
			Capacity{Fits: 0.5}, ""},
		{"a name that was cut", runaway(strings.Repeat("n", 300), unchanged, MeasureBytes, one),
			Capacity{Fits: 0.5}, ""},
	} {
		a := x.finding.Advise(x.capacity)
		if (a == nil) != (x.want == "") || a != nil && (!strings.Contains(a.Command+a.Text, x.want) || a.SideEffect == "") {
			t.Errorf("%s: got %+v, want %q", x.name, a, x.want)
		}
	}
}

func TestHostileNamesStayTextWithinTheSizeLimit(t *testing.T) {
	name := "x\n\x1b[2J\u202e$(reboot)"
	p := parties([]float64{900e3})
	p.Producers[0].Name = name
	f := runaway(name, unchanged, MeasureBytes, p)
	a := f.Advise(Capacity{Fits: 0.5})
	if all := f.Text + strings.Join(f.Details(), "") + a.Sentences(); strings.ContainsAny(all, "\n\x1b\u202e") ||
		strings.Contains(a.Command, "$(") {
		t.Errorf("a name is not inert in %q", all)
	}
	long := strings.Repeat("<", 5000) // six bytes each in JSON
	c := client(long, long, 1, 1)
	worst := (&group{namespace: long, topic: long}).contributor(MeasureBytes, true)
	worst.Producers = slices.Repeat([]Client{c}, maxClients)
	worst.Subscriptions = worst.Producers
	payload, err := json.Marshal(slices.Repeat([]Contributor{worst}, maxContributors))
	if limit := 40 << 10; err != nil || len(payload) > limit {
		t.Errorf("contributors can take %d bytes (%v); the delay readings leave them %d", len(payload), err, limit)
	}
}

func TestTroubleKeepsItsCauseThroughTheCatchUp(t *testing.T) {
	usual := calm("a/b")
	unknown := FindingOf(&Attribution{Pattern: PatternUnknown, During: 1})
	steady := FindingOf(Explain(readings(usual, usual), MeasureBytes))
	uniform := FindingOf(&Attribution{Pattern: PatternUniform, Before: 1, During: 2})
	anonymous := runaway("hot", unchanged, MeasureBytes, Parties{})
	named := runaway("hot", unchanged, MeasureBytes, parties([]float64{900e3}))
	other := runaway("other", replaying, MeasureBytes, Parties{})
	for i, x := range []struct {
		kept, latest *Finding
		settled      bool
		want         *Finding
	}{
		{unknown, steady, true, steady}, {steady, anonymous, true, anonymous}, {steady, unknown, true, steady},
		{anonymous, steady, false, anonymous}, {anonymous, other, false, other}, {anonymous, other, true, anonymous},
		{anonymous, named, true, named}, {named, anonymous, true, named}, {named, nil, true, named},
		{steady, uniform, false, steady}, {unknown, uniform, true, uniform},
		{Keep(steady, uniform, false), anonymous, true, steady},
	} {
		if got := Keep(x.kept, x.latest, x.settled); got.Text != x.want.Text {
			t.Errorf("case %d: got %q, want %q", i, got.Text, x.want.Text)
		}
	}
	if len(anonymous.Contributors[0].Producers) != 0 {
		t.Error("Keep has changed a finding that may be stored")
	}
}
