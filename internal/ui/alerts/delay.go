package alerts

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/internal/util/brokername"
)

// delaySettles is how long clients must have stopped waiting for that to be announced.
const delaySettles = time.Minute

// addDelays adds an immediate alert for each broker whose clients wait, and a single one for a delay that they share.
func addDelays(out map[string]trouble, now *status.Now) {
	for _, d := range now.Delayed {
		key, whose := "delay "+d.Broker, "the clients of "+brokername.Names{Suffix: now.Suffix}.Short(d.Broker)
		if d.Why.Code == delay.Shared.ID {
			key, whose = "shared delay", "clients"
		}
		if _, known := out[key]; !known {
			out[key] = trouble{text: d.Text, over: "Resolved: " + whose + " no longer wait.", settles: delaySettles}
		}
	}
}

// heldByDelay reports whether an alert must stay open because clients wait, or are not known to have stopped waiting.
func (m Memory) heldByDelay(key string, now *status.Now) bool {
	switch kind, broker, _ := strings.Cut(key, " "); kind {
	case "delay":
		return !now.DelayEnded(broker)
	case "shared":
		probed := false
		for _, b := range now.All {
			probed = probed || b.Delay != nil
		}
		return !probed || len(now.Delayed) > 0
	case "overload":
		d, _ := now.DelayOf(broker)
		return d.Confirmed() || m["delay "+broker] != nil && !now.DelayEnded(broker)
	}
	return key == "uneven" && len(now.Delayed) > 0
}

// collectDelays exports each broker's probe, its clients' wait, and the limit that its own NIC has shown.
func (c *Collector) collectDelays(now *status.Now, set func(*prometheus.Desc, float64, ...string)) {
	for _, b := range now.All {
		if d := b.Delay; d != nil {
			set(c.probe, d.Probe/1000, b.Name)
			set(c.clientWait, d.Wait/1000, b.Name)
		}
		l := b.ObservedLimit
		if l != nil && l.Resource == loadreport.LimitOfNetwork &&
			(l.Kind == loadstate.LimitMeasured || l.Kind == loadstate.LimitDegraded) {
			set(c.observedLimit, l.Value, b.Name)
		}
	}
}
