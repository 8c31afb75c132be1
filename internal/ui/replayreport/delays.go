package replayreport

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/sim/replay"
	"github.com/ballast-lb/ballast/internal/util/units"
)

var delayCauses = map[loadstate.Cause]string{loadstate.CauseLink: "Full link", loadstate.CauseCPU: "Lack of CPU",
	loadstate.CauseStorage: "Slow storage"}

// withDelays puts the longest recorded delay and its culprit before a verdict. Waiting clients matter more than
// utilization, and brokers' reports can miss them.
func withDelays(verdict string, c *replay.Comparison) string {
	if len(c.Delays) == 0 {
		return verdict
	}
	d := &c.Delays[0]
	text := "Clients of one broker waited up to " + duration(max(d.PeakWait/1000, 1)) + "."
	if c.DelayCount > 1 {
		text = fmt.Sprintf("Clients waited %d times, in the longest delay by up to %s.", c.DelayCount,
			duration(max(d.PeakWait/1000, 1)))
	}
	return strings.TrimSpace(text+" "+d.Culprit.Headline()) + " " + verdict
}

// delaySummary introduces the recorded delays. It is empty if there are none.
func (r Report) delaySummary() string {
	if r.DelayCount == 0 {
		return ""
	}
	text := "Ballast measured " + units.Count(r.DelayCount, "delay") + ", which the simulation does not reproduce."
	if r.DelayCount > len(r.Delays) {
		text += fmt.Sprintf(" These are the %d longest.", len(r.Delays))
	}
	return text
}

func (r Report) delayEpisodes() (all []episode) {
	for _, d := range r.Delays {
		x := episode{When: period(d.From, d.To), Label: cmp.Or(delayCauses[d.Cause], "Unknown cause"),
			What: fmt.Sprintf("The clients of %s waited for %s, by up to %s.", r.broker(d.Broker),
				duration(max(d.To.Sub(d.From).Seconds(), 1)), duration(max(d.PeakWait/1000, 1))),
			Advice: cmp.Or(d.Culprit.Headline(), "The recording singles out no topic or namespace.")}
		for _, text := range d.Culprit.Details() {
			if !strings.Contains(x.Advice, text) {
				x.Causes = append(x.Causes, text)
			}
		}
		all = append(all, x)
	}
	return all
}
