package opstext

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/ops/rollout"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Rollout prints the dry run of a rolling restart. command is the value of --restart-with.
func Rollout(w io.Writer, p *rollout.Plan, command string) {
	current := units.Count(p.Current, "broker") + " " + runs(p.Current) + " the latest revision"
	switch {
	case p.Done():
		fmt.Fprintf(w, "Nothing to do: %s. Pass --all to restart anyway.\n"+
			"Changed settings create a revision only with broker.restartPodsOnConfigMapChange=true in Pulsar's chart.\n",
			current)
		return
	case len(p.Brokers) == 0:
		fmt.Fprint(w, "No registered broker needs a restart, but the rollout is not finished.\n\n")
	default:
		printRestarts(w, p, command)
	}
	if p.There < p.Want {
		terminal.Line(w, "Blocked", fmt.Sprintf("%d brokers are registered, %d are expected (--brokers)", p.There, p.Want))
	}
	for _, why := range p.Unavailable {
		terminal.Line(w, "Blocked", why)
	}
	if !p.Outage.IsZero() {
		terminal.Line(w, "Blocked", p.Outage.Readable())
	}
	for _, id := range slices.Sorted(maps.Keys(p.Unhealthy)) {
		if slices.ContainsFunc(p.Brokers, func(b rollout.Broker) bool { return b.ID == id }) {
			terminal.Line(w, "Health", id+" is unhealthy, so it goes before the healthy brokers: "+p.Unhealthy[id])
		} else {
			terminal.Line(w, "Blocked", id+" is unhealthy and is not part of this rollout; restart it first: "+p.Unhealthy[id])
		}
	}
	if p.ZonesUnmatched {
		terminal.Line(w, "Zones", rollout.UnmatchedZones)
	}
	for _, why := range p.Obstacles() {
		terminal.Line(w, "Obstacle", why)
	}
	for _, b := range p.Brokers {
		if b.Failover > 0 {
			terminal.Line(w, "Failover", fmt.Sprintf("%s is a required primary of an isolation policy: secondaries can serve "+
				"%s while it restarts", b.ID, units.Count(b.Failover, "bundle")))
		}
	}
	if len(p.Unfinished) > 0 {
		terminal.Line(w, "Undrain", units.SomeOf(p.Unfinished, 3)+", left drained by an earlier rollout")
	}
	if p.Current > 0 {
		terminal.Line(w, "Current", current)
	}
	terminal.Reasons(w, "Advice", p.Advice)
	terminal.Reasons(w, "Headroom", p.Headroom)
	if len(p.Harms) > 0 { // the error says that nothing was restarted
		return
	}
	if p.Restarter == nil {
		fmt.Fprintf(w, "\nDry run. --execute would fail because %v.\n", rollout.ErrNoRestarter)
		return
	}
	fmt.Fprintln(w, "\nDry run: nothing was changed. Add --execute to proceed.")
}

func printRestarts(w io.Writer, p *rollout.Plan, command string) {
	brokers, t := units.Count(len(p.Brokers), "broker"), terminal.NewTable(w)
	if p.Batched {
		fmt.Fprintf(w, "%s would be restarted in %s at the present load.\n\n", brokers,
			batches(p.Brokers[len(p.Brokers)-1].Batch))
		fmt.Fprintln(t, "BATCH\tZONE\tBROKER\tBUNDLES TO MOVE\t")
	} else {
		fmt.Fprintf(w, "%s would be restarted, one at a time.\n\n", brokers)
		fmt.Fprintln(t, "\tBROKER\tBUNDLES TO MOVE\t")
	}
	for i, b := range p.Brokers {
		step, note := fmt.Sprint(i+1), ""
		if p.Batched {
			step = fmt.Sprintf("%d\t%s", b.Batch, cmp.Or(b.Zone, "-"))
		}
		if b.Leads && i == len(p.Brokers)-1 {
			note = "Pulsar's leader goes last"
		}
		if p.Unhealthy[b.ID] != "" {
			note = "unhealthy brokers go first"
		}
		fmt.Fprintf(t, "%s\t%s\t%d\t%s\n", step, b.ID, b.Bundles, note)
	}
	t.Flush()
	fmt.Fprintln(w)
	how := "restart"
	if command != "" {
		how = "run " + command
	} else if p.Restarter != nil {
		how = "evict the pod"
	}
	terminal.Line(w, "Steps",
		fmt.Sprintf("wait for all %d brokers; drain; %s; verify the restart; undrain; send it a canary bundle", p.Want, how))
	terminal.Line(w, "Duration", fmt.Sprintf("%s, if a broker restarts in %s; up to 2m more between two brokers if not "+
		"all topics can be seen to work at once", rollout.About(time.Duration(p.Takes)*time.Millisecond),
		units.Duration(rollout.AssumedRestart)))
}

func batches(n int) string {
	if n == 1 {
		return "1 batch"
	}
	return fmt.Sprint(n, " batches")
}
