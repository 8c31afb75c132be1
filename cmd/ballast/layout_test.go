package main

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// The pause keeps the incident going, so that the pages show their longest states.
func TestNoFigureIsCutOff(t *testing.T) {
	t.Parallel()
	script, err := os.ReadFile("testdata/clipped.js")
	if err != nil {
		t.Fatal(err)
	}
	s := sit(t)
	s.open("")
	s.reads("Balanced: ")
	s.reads("bundles moved with")
	moves := get(s, "find the first moves", chromedp.Evaluate[string](
		`[...document.links].findLast(a => a.text.includes("bundles moved with")).hash.slice(2)`))
	s.button("Pause moves")
	s.button("Pause")
	s.button("Fill the link of " + demoCongested)
	s.reads("because its link is full")
	s.reads("It is not safe to restart a broker")
	for _, width := range []int64{390, 1280} {
		s.do("resize", chromedp.EmulateViewport(width, 1400))
		for _, page := range []struct{ name, address, says string }{
			{"now", "now", "Highest utilization"},
			{"map", "map", "pulsar-broker-5"},
			{"decisions", moves, "brokers compared"},
			{"plan", "plan?traffic=1.5", "pulsar-broker-5"},
			{"brokers", "brokers", "1 delayed"},
			{"broker", "brokers/" + demoCongested, "Busiest bundles"},
			{"bundles", "bundles", "124 bundles"},
			{"bundle", "bundles/iot%2Fsensors%2F0x00000000_0x06666666", "History"},
		} {
			s.open("#/" + page.address)
			s.reads(page.says)
			s.do("wait for the page's other parts", chromedp.Sleep(300*time.Millisecond))
			for _, scheme := range []string{"dark", "light"} {
				s.do("choose the colours", inScheme(scheme))
				s.picture(fmt.Sprint(page.name, "-", width, "-", scheme))
			}
			if clipped := get(s, "measure", chromedp.Evaluate[[]string](string(script))); len(clipped) > 0 {
				t.Errorf("%s at %d pixels cuts off %q", page.name, width, clipped)
			}
		}
	}
}
