package history

import (
	"fmt"
	"math"
	"testing"
	"time"
)

// follow follows brokers for a time, and gives what was kept.
func follow(h *History, from time.Time, brokers int, lasts time.Duration) map[string][]byte {
	kept := map[string][]byte{}
	end := from.Add(lasts)
	for now := from; now.Before(end); now = now.Add(time.Minute) {
		if end.Sub(now) > 9*time.Hour { // what is older has columns of six minutes or more
			now = now.Truncate(6 * time.Minute).Add(5 * time.Minute)
		}
		loads := make([]Load, brokers)
		for i := range loads {
			loads[i] = Load{
				Broker:     fmt.Sprintf("pulsar-broker-%d:8080", i),
				Usage:      0.4,
				Throughput: 1e7 * float64(1+i%7),
				Messages:   1000,
			}
		}
		if now.Minute() < 6 {
			loads[0].Usage = 0.9
		}
		for _, k := range h.Add(now.UnixMilli(), loads) {
			kept[k.Key] = k.Payload
		}
	}
	return kept
}

var begin = time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)

// Five weeks are less than 1,000 bytes a broker and measure; what was kept tells another process the same.
func TestFiveWeeks(t *testing.T) {
	const brokers = 5
	var h History
	lasts := 6 * 7 * 24 * time.Hour
	kept := follow(&h, begin, brokers, lasts)
	end := begin.Add(lasts).UnixMilli()
	g := h.Grid("usage", 0, end)
	if len(g.From) < 880 || len(g.From) > 900 || len(g.Cells) > 1000*brokers {
		t.Errorf("%d columns, %d cells: want 886 columns", len(g.From), len(g.Cells))
	}
	if reach := time.Duration(end-g.From[0]) * time.Millisecond; reach < 34*24*time.Hour || reach > 36*24*time.Hour {
		t.Errorf("it reaches back %v: want five weeks", reach)
	}
	var other History
	for key, payload := range kept {
		if err := other.Take(key, payload); err != nil {
			t.Fatal(err)
		}
	}
	again := other.Grid("usage", 0, end)
	if len(again.From) < len(g.From)-2 || again.From[0] > g.From[0] {
		t.Errorf("another process knows %d of %d columns", len(again.From), len(g.From))
	}
	// An hour in which a broker was hot once is still hot after weeks.
	if got := g.Values[g.Cells[10]]; math.Abs(got-0.9) > 0.01 {
		t.Errorf("weeks ago the first broker was at %v, want 0.9", got)
	}
}

func TestFigures(t *testing.T) {
	for _, c := range []struct {
		measure string
		x, most float64 // the figure, and how far it may be off
	}{{"usage", 0.435, 0.003}, {"usage", 1.5, 0.3}, {"throughput", 0, 0}, {"throughput", 5.7e7, 3e6},
		{"throughput", 9e8, 5e7}, {"messages", 12, 0.6}} {
		if got := value(c.measure, code(c.measure, c.x)); math.Abs(got-c.x) > c.most {
			t.Errorf("%s %v comes back as %v", c.measure, c.x, got)
		}
	}
	if code("usage", math.NaN()) != unknown || code("usage", -1) != unknown {
		t.Error("what is not known is something")
	}
}

// A broker that nobody remembers gives its place to a new one: names that carry addresses come and go.
func TestBrokersComeAndGo(t *testing.T) {
	var h History
	now := begin
	for i := range 500 {
		h.Add(now.UnixMilli(), []Load{{Broker: fmt.Sprintf("10.0.%d.%d:8080", i/256, i%256), Usage: 0.1}})
		now = now.Add(4 * time.Hour)
	}
	if n := len(h.brokers); n > 300 {
		t.Errorf("%d names are kept of brokers that were there one after the other; five weeks have 210", n)
	}
}

func TestWhatIsNotReadable(t *testing.T) {
	var h History
	for _, k := range []Kept{{"brokers", []byte("x")}, {"9/1", nil}, {"0/1", []byte{1, 2}}, {"hello", nil}} {
		if h.Take(k.Key, k.Payload) == nil {
			t.Errorf("%q was taken", k.Key)
		}
	}
	if g := h.Grid("usage", 0, math.MaxInt64); len(g.From) != 0 {
		t.Errorf("%d columns", len(g.From))
	}
}
