package brokerwatch

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

const threshold = 0.85

// shape is a broker's topics, and the factor by which each has grown since the list.
type shape struct {
	active  []*topic
	factors map[*topic]float64
}

func (s *shape) add(name string, namespace, bundle int, size, factor float64) {
	t := &topic{ActiveTopic: cluster.ActiveTopic{Topic: fmt.Sprintf("persistent://t/ns%d/%s", namespace, name),
		Bundle: fmt.Sprintf("t/ns%d/0x%08x_0x%08x", namespace, bundle, bundle+1),
		Rates:  cluster.Rates{size * 1e6, size * 1e6, size * 1e3}}}
	if s.factors == nil {
		s.factors = map[*topic]float64{}
	}
	s.active, s.factors[t] = append(s.active, t), factor
}

// sample returns a window, and its traffic, margin and the truth as utilizations of a broker that was listed at 45%.
func (s *shape) sample() (w loadstate.SampleWindow, seen, margin, truth float64) {
	w, seen, margin, truth = s.read(usualTopics)
	if inconclusive(seen/threshold, margin/threshold) {
		return s.read(wideTopics)
	}
	return w, seen, margin, truth
}

func (s *shape) read(topics int) (w loadstate.SampleWindow, seen, margin, truth float64) {
	counted, listed := map[*topic]cluster.Rates{}, 0.0
	for _, t := range choose(s.active, topics) {
		k := s.factors[t]
		counted[t] = cluster.Rates{k * t.Rates[0], k * t.Rates[1], k * t.Rates[2]}
	}
	for _, t := range s.active {
		listed, truth = listed+bytes(t.Rates), truth+s.factors[t]*bytes(t.Rates)
	}
	w = windowOf(s.active, counted)
	for _, r := range w.Bundles {
		seen += bytes(r)
	}
	return w, 0.45 * seen / listed, 0.45 * w.Margin / listed, 0.45 * truth / listed
}

func TestEstimateOfKnownShapes(t *testing.T) {
	const surge = 1.1 / 0.45
	first := func(n, i int, x float64) float64 {
		if i < n {
			return x
		}
		return 1
	}
	for _, c := range []struct {
		name                      string
		topics                    int
		add                       func(s *shape, i int)
		want, tolerance, coverage float64
	}{
		{"75 namespaces of four topics", 300,
			func(s *shape, i int) { s.add(fmt.Sprint(i), i/4, i%4, 1, surge) }, 1.10, 0.001, 0.16},
		{"400 equal bundles", 400, func(s *shape, i int) { s.add(fmt.Sprint(i), 0, i, 1, surge) }, 1.10, 0.001, 0.12},
		{"only 40 busy partitions grow", 280, func(s *shape, i int) {
			name := fmt.Sprint(i)
			if i < 40 {
				name = "big-partition-" + name
			}
			s.add(name, 0, i%16, first(40, i, 2), first(40, i, 2.5))
		}, 0.619, 0.001, 0.234},
		{"only the 40 busiest topics grow", 320,
			func(s *shape, i int) { s.add(fmt.Sprint(i), 0, i%21, first(40, i, 2), first(40, i, 3)) }, 0.65, 0.03, 0.206},
		{"every topic is read", 40,
			func(s *shape, i int) { s.add(fmt.Sprint(i), 0, i, 1, first(10, i, 5)) }, 0.9, 0.001, 1},
	} {
		var s shape
		for i := range c.topics {
			c.add(&s, i)
		}
		w, seen, _, truth := s.sample()
		if math.Abs(truth-c.want) > 0.001 || math.Abs(seen-c.want) > c.tolerance || w.Coverage != c.coverage {
			t.Errorf("%s: %.3f with a coverage of %v, want %.3f with %v; the truth is %.3f", c.name, seen, w.Coverage,
				c.want, c.coverage, truth)
		}
	}
}

// randomShape has 50 to 2,000 topics of skewed sizes. grows says which of them take the broker from 45% to the target;
// z is the standard score of a topic's size.
func randomShape(rng *rand.Rand, target float64, grows func(namespace, family int, z float64) bool) *shape {
	s, topics := new(shape), int(50*math.Pow(40, rng.Float64()))
	namespaces, skew := int(math.Pow(100, rng.Float64())), 1.5*rng.Float64()
	var all, growing float64
	for family := 0; len(s.active) < topics; family++ {
		namespace, z, partitions := rng.IntN(namespaces), rng.NormFloat64(), 1
		size := math.Exp(skew * z)
		if rng.IntN(20) == 0 {
			partitions += rng.IntN(40)
		}
		factor := 0.0
		if grows(namespace, family, z) || family == 0 {
			factor = 1
		}
		for p := range partitions {
			s.add(fmt.Sprintf("%d-partition-%d", family, p), namespace, rng.IntN(4), size, factor)
			all, growing = all+size, growing+factor*size
		}
	}
	for _, t := range s.active {
		noise := 1 + 0.2*(2*rng.Float64()-1)
		s.factors[t] = noise * (1 + s.factors[t]*(target/0.45-1)*all/growing)
	}
	return s
}

func TestEstimateErrorOverClusterShapes(t *testing.T) {
	const shapes = 100
	for _, c := range []struct {
		name     string
		grows    func(namespace, family int, z float64) bool
		error90  float64 // of a surge to 110%, in nine of ten shapes
		detected float64 // fraction of those surges that are overloads even after the margin is deducted
	}{
		{"all topics", func(int, int, float64) bool { return true }, 0.05, 1},
		{"a third of the namespaces", func(n, _ int, _ float64) bool { return n%3 == 0 }, 0.15, 0.9},
		{"half of the topics", func(_, f int, _ float64) bool { return f%2 == 0 }, 0.15, 0.9},
		{"the busier topics", func(_, _ int, z float64) bool { return z > 0.5 }, 0.15, 0.9},
	} {
		rng := rand.New(rand.NewPCG(1, 2))
		var errs []float64
		var detected, invented, bias float64
		for range shapes {
			_, seen, margin, truth := randomShape(rng, 1.1, c.grows).sample()
			errs, bias = append(errs, math.Abs(seen-truth)), bias+(seen-truth)/shapes
			if seen-margin > threshold {
				detected++
			}
			if _, seen, margin, _ := randomShape(rng, 0.7, c.grows).sample(); seen-margin > threshold {
				invented++
			}
		}
		slices.Sort(errs)
		t.Logf("%s: error %.3f, bias %.3f, %v detected, %v invented", c.name, errs[shapes*9/10], bias, detected, invented)
		if errs[shapes*9/10] > c.error90 || math.Abs(bias) > 0.04 || detected < c.detected*shapes || invented > 0 {
			t.Errorf("%s: want an error within %v, a bias within 0.04, %v surges detected and no rise to 70%% taken for one",
				c.name, c.error90, c.detected*shapes)
		}
	}
}

func TestTotalIncludesBundlesThatTheWindowOmits(t *testing.T) {
	var s shape
	for i := range 5000 {
		s.add(fmt.Sprint(i), 0, i, 1000, 1)
	}
	w := windowOf(s.active, nil)
	if w.Total[0] != 5000e9 || w.Coverage != 0 || len(w.Bundles) < 1000 {
		t.Errorf("total %v, coverage %v, %d bundles", w.Total, w.Coverage, len(w.Bundles))
	}
	payload, err := json.Marshal(loadstate.TrafficSample{Windows: slices.Repeat([]loadstate.SampleWindow{w}, 7)})
	if err != nil || len(payload) > maxPayload {
		t.Errorf("seven windows take %d bytes: %v", len(payload), err)
	}
}

func TestFollowedTopicsStandForABundleThatHasJustArrived(t *testing.T) {
	arrival := func(bundle string, share float64) *topic {
		return &topic{ActiveTopic: cluster.ActiveTopic{Bundle: bundle}, share: share}
	}
	all := []*topic{arrival("half", 0.3), arrival("half", 0.2), arrival("little", 0.05), arrival("unread", 1)}
	rates := cluster.Rates{100, 200, 10}
	w := loadstate.SampleWindow{Bundles: map[string]cluster.Rates{}}
	addArrivals(&w, all, map[*topic]cluster.Rates{all[0]: rates, all[1]: rates, all[2]: rates})
	if want := (cluster.Rates{400, 800, 40}); len(w.Bundles) != 1 || w.Bundles["half"] != want || w.Total != want {
		t.Errorf("the window is %+v, want only the first bundle, at %v", w, want)
	}
}
