package main

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/status"
)

func TestLoadDoesNotOutliveItsSurge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDemoRig(t, 1).start()
		shown := func() (sum float64) {
			var n status.Now
			d.get("", "now", &n)
			for _, b := range n.Brokers {
				sum += b.Load
			}
			return sum
		}
		time.Sleep(20 * time.Second)
		usual := shown()
		d.press("Double the traffic of shop/orders")
		d.press("Double the traffic of shop/orders")
		time.Sleep(45 * time.Second)
		if surge := shown(); surge < 1.5*usual {
			t.Fatalf("%.0f bytes/s are shown in the surge, and %.0f before it", surge, usual)
		}
		d.press("Halve it")
		d.press("Halve it")
		for _, wait, _ := d.truth(); wait > 0; _, wait, _ = d.truth() {
			time.Sleep(time.Second)
		}
		time.Sleep(2 * time.Minute)
		for seconds := 120; seconds <= 180; seconds += 10 {
			if got := shown(); math.Abs(got/usual-1) > 0.1 {
				t.Errorf("%ds after the last wait, %.0f bytes/s are shown, want %.0f", seconds, got, usual)
			}
			time.Sleep(10 * time.Second)
		}
	})
}
