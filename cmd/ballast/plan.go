package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/ops/doctor"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ops/whatif"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
)

func newPlan(a *app) *cobra.Command {
	var output string
	var estimate, details bool
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "plan",
		Short: "Make one plan and explain it; change nothing",
		Long: `Looks at the cluster once, plans one cycle and says what would move and why. The plan assumes that the present
state has lasted for as long as the strategy's hit counts ask. --details lists every bundle with its reason, and what
was left out and why.

Extensible brokers publish their load only now and then, a steady one every loadBalancerReportUpdateMaxIntervalMinutes:
those that were not heard are estimated from their metrics. With --estimate=false they are waited for, for --wait.

Exit code, as that of doctor: 0 there is nothing to do; 2 there is a plan, or fewer brokers are registered than in the
last hour; 1 a registered broker does not report (it may be dead; the others are planned for), nothing can be decided,
or an error.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if estimate && !cmd.Flags().Changed("wait") {
				wait = 0
			}
			cy, hits, err := a.planOnce(cmd.Context(), estimate, wait)
			if err != nil {
				return a.standalone(err, output)
			}
			advised := advisedCycle{Cycle: cy, Advice: slices.Concat(cy.Plan.Advice, advise.All(cy.Snapshot))}
			switch {
			case output != "table":
				err = a.encode(output, advised)
			case details || a.wide:
				printDetails(a.stdout, cy)
				printLeftOut(a.stdout, "Advice", advised.Advice)
			default:
				printPlan(a.stdout, cy, hits, advised.Advice)
			}
			switch {
			case err != nil:
				return err
			case len(cy.Frozen) > 0, dashboard.Silence(cy.Snapshot) != "":
				return exitCode(exitError)
			case len(cy.Verdict.Run) > 0,
				slices.ContainsFunc(cy.LeftOut, func(l plan.LeftOut) bool { return l.Why.Code == doctor.Fewer.ID }):
				return exitCode(exitPlanned)
			}
			return nil
		},
		PreRunE: func(*cobra.Command, []string) error { return checkOutput(output) },
	}
	outputFlag(cmd.Flags(), &output)
	cmd.Flags().BoolVar(&details, "details", false,
		"list every bundle that moves, and what was left out, with the reasons")
	cmd.Flags().BoolVar(&estimate, "estimate", true, "estimate brokers that were not heard from their metrics")
	cmd.Flags().DurationVar(&wait, "wait", 20*time.Second,
		"how long to wait for Extensible brokers to be heard; with --estimate they are waited for only if this is set")
	return cmd
}

// advisedCycle is a cycle with what an operator should know besides.
type advisedCycle struct {
	*engine.Cycle
	Advice []plan.LeftOut `json:"advice,omitempty"`
}

func checkOutput(output string) error {
	switch output {
	case "table", "json", "yaml":
		return nil
	}
	return fmt.Errorf("--output is %q: it must be table, wide, json or yaml", output)
}

// planOnce looks at the cluster and makes one cycle. It says how many cycles in a row the plan takes.
func (a *app) planOnce(ctx context.Context, estimate bool, wait time.Duration) (*engine.Cycle, int, error) {
	s, err := a.connect(ctx)
	if err != nil {
		return nil, 0, err
	}
	defer s.Close()
	views, stop, err := s.Follow(ctx, connect.Following{Estimate: estimate})
	if err != nil {
		return nil, 0, err
	}
	defer stop()
	end := time.Now().Add(wait)
	look, err := connect.Read(ctx, views, max(wait, reportsWait))
	if left := time.Until(end); err == nil && left > 0 && !heard(look) {
		look, err = source.Until(ctx, views, cluster.SystemClock{}, left, heard)
	}
	if err != nil {
		return nil, 0, err
	}
	x := engine.Looked{Began: time.Now(), Look: look}
	o, _, err := s.Engine(engine.Advise)
	if err != nil {
		return nil, 0, err
	}
	if x.Config, err = s.Admin.RuntimeConfig(ctx); err != nil {
		return nil, 0, err
	}
	lately, err := operate.Kept(ctx, s.Session, "how many brokers there were lately is not known", inspect.Wanted)
	if err != nil {
		return nil, 0, err
	}
	orders, err := s.Ordered(ctx)
	if err != nil {
		return nil, 0, err
	}
	cy, hits := engine.Preview(o, x, orders)
	if there := len(cy.Snapshot.Brokers); there < lately {
		cy.LeftOut = append(cy.LeftOut, plan.LeftOut{Why: doctor.Fewer.Because(plan.N("count", there),
			plan.N("lately", lately))})
	}
	return cy, hits, nil
}

// heard says whether a look may be decided on and every broker told its load itself.
func heard(l *cluster.Look) bool {
	return len(l.Frozen) == 0 && len(l.Missing) == 0 &&
		!slices.ContainsFunc(l.Snapshot.Brokers, func(b balance.Broker) bool { return b.Estimated })
}

// reportsWait is how long load reports and the ownership topic may take to be read.
const reportsWait = 20 * time.Second

// printPlan prints a cycle for people: the answer, the brokers before and after, what moves, and why.
func printPlan(w io.Writer, cy *engine.Cycle, hits int, advice []plan.LeftOut) {
	n := terminal.NamesOf(cy.Snapshot)
	printSummary(w, n, cy)
	if len(cy.Frozen) > 0 {
		return
	}
	if hits > 1 && len(cy.Plan.Decisions) > 0 {
		terminal.Line(w, "Assumed",
			fmt.Sprintf("that this state lasts: the strategy acts after %s", units.Count(hits, "cycle")))
	}
	estimated := 0
	for i := range cy.Snapshot.Brokers {
		if b := &cy.Snapshot.Brokers[i]; b.Estimated {
			estimated++
		}
	}
	if estimated > 0 {
		terminal.Line(w, "Note", "the load of "+units.Count(estimated,
			"broker")+" is estimated from metrics: brokers publish it only now and then")
	}
	if _, share := cy.Snapshot.Explained(); share < 0.95 {
		terminal.Line(w, "Note", fmt.Sprintf("the bundles whose traffic is known explain %.0f %% of what the brokers carry",
			100*share))
	}
	for i, x := range advice {
		if i == 3 {
			terminal.Line(w, "", units.Count(len(advice)-i, "further note")+": --details")
			break
		}
		about := ""
		if s := subject(x); s != "" {
			about = s + ": "
		}
		label := "Note"
		if slices.Contains([]string{policy.ServedByNobody.ID, policy.Frozen.ID, policy.BrokenPattern.ID}, x.Why.Code) {
			label = "Error"
		}
		terminal.Line(w, label, n.In(about+x.Why.Readable()))
	}
}

// printSummary prints the answer, the brokers before and after it, and the moves with their reason.
func printSummary(w io.Writer, n terminal.Names, cy *engine.Cycle) {
	if len(cy.Frozen) > 0 {
		printDetails(w, cy)
		return
	}
	if silent := dashboard.Silence(cy.Snapshot); silent != "" {
		fmt.Fprintf(w, "%s\n", silent)
	}
	if orders := (engine.State{Pause: cy.Pause}); cy.Pause != nil {
		fmt.Fprintf(w, "M%s.\n", strings.TrimPrefix(orders.Standing()[0].Why.Readable(), "m"))
	}
	for _, l := range cy.LeftOut {
		if l.Why.Code == doctor.Fewer.ID || l.Why.Code == engine.DrainStands.ID {
			fmt.Fprintf(w, "%s.\n", n.In(l.Why.Readable()))
		}
	}
	fmt.Fprintf(w, "%s\n\n", verdict(cy))
	terminal.Brokers(w, n, cy.Snapshot, cy.Verdict.Run, 8)
	fmt.Fprintln(w)
	if len(cy.Verdict.Run) > 0 {
		terminal.Moves(w, n, cy.Verdict.Run, 5)
		fmt.Fprintln(w)
	}
	why := cy.Plan.Outcome.Readable()
	if len(cy.Plan.Decisions) > 0 {
		why = slices.MaxFunc(cy.Plan.Decisions, func(a, b plan.Decision) int {
			return cmp.Compare(used(cy.Snapshot, a.Source), used(cy.Snapshot, b.Source))
		}).Why.Readable()
	}
	terminal.Line(w, "Why", n.In(strings.TrimPrefix(cy.Plan.Strategy+": "+why, ": ")))
	if held := cy.Verdict.Refused; len(held) > 0 {
		terminal.Line(w, "Held", fmt.Sprintf("%s back: %s", units.Count(len(held), "bundle"), n.In(held[0].Why.Readable())))
	}
	if stay := len(cy.Snapshot.Bundles) - len(cy.Plan.Decisions); stay > 0 && len(cy.Plan.Decisions) > 0 {
		terminal.Line(w, "Stays", units.Count(stay, "bundle")+"; --details says why")
	}
}

// used is how full a broker is, 0 where that is not known.
func used(snap *balance.Snapshot, id string) float64 {
	if i := snap.BrokerIndex(id); i >= 0 && snap.Brokers[i].Load != nil {
		return snap.Brokers[i].Load.WeightedMaxEMA
	}
	return 0
}

// busiest is the broker whose bundles have most traffic, and how many times the mean that is; 0 = there is none.
func busiest(snap *balance.Snapshot) (id string, times float64) {
	most, sum := 0.0, 0.0
	for i := range snap.Brokers {
		carries := 0.0
		for _, k := range snap.Brokers[i].Bundles {
			carries += whatif.Throughput(&snap.Bundles[k])
		}
		if sum += carries; carries > most {
			id, most = snap.Brokers[i].ID, carries
		}
	}
	if most == 0 {
		return "", 0
	}
	return id, most * float64(len(snap.Brokers)) / sum
}

// verdict is a cycle in one sentence.
func verdict(cy *engine.Cycle) string {
	highest, sum, known := 0.0, 0.0, 0
	for i := range cy.Snapshot.Brokers {
		if d := cy.Snapshot.Brokers[i].Load; d != nil {
			highest, sum, known = max(highest, d.WeightedMaxEMA), sum+max(d.WeightedMaxEMA, 0), known+1
		}
	}
	state := fmt.Sprintf("The fullest of %s is at %s, the mean at %s", units.Count(known, "broker"),
		units.Percent(highest), units.Percent(sum/float64(max(known, 1))))
	if id, times := busiest(cy.Snapshot); highest < 0.005 && times > 0 {
		state = fmt.Sprintf("No broker reports yet that it uses 1 %% of what it has; "+
			"by traffic, %s carries %.1f times the mean", id, times)
	}
	splits := 0
	for _, d := range cy.Verdict.Run {
		if d.Action == plan.Split {
			splits++
		}
	}
	moves := len(cy.Verdict.Run) - splits
	switch {
	case len(cy.Verdict.Run) == 0 && len(cy.Verdict.Refused) > 0:
		return fmt.Sprintf("Nothing may move now: %s held back. %s.", units.Count(len(cy.Verdict.Refused), "bundle"), state)
	case len(cy.Verdict.Run) == 0:
		return "Nothing to do. " + state + "."
	case moves == 0:
		return fmt.Sprintf("%s would be split. %s.", units.Count(splits, "bundle"), state)
	}
	text := fmt.Sprintf("Uneven: %s would move (%s).", units.Count(moves, "bundle"), terminal.Total(cy.Verdict.Run))
	if cy.Plan.Strategy == "" { // it did not plan: what moves leaves drained brokers
		text = strings.TrimPrefix(text, "Uneven: ")
	}
	if splits > 0 {
		text += fmt.Sprintf(" %s would be split.", units.Count(splits, "bundle"))
	}
	return text + "\n" + state + "."
}

// printDetails prints everything that a cycle saw, plans and leaves out, and why.
func printDetails(w io.Writer, cy *engine.Cycle) {
	if len(cy.Frozen) > 0 {
		fmt.Fprintln(w, "Nothing can be decided:")
		for _, why := range cy.Frozen {
			fmt.Fprintf(w, "  %s: %s\n", why.Code, why.Readable())
		}
		return
	}
	printLoads(w, cy)
	fmt.Fprintf(w, "%s: %s\n", cy.Plan.Strategy, outcome(cy.Plan))
	if len(cy.Plan.Decisions) > 0 {
		fmt.Fprintln(w)
		printDecisions(w, cy)
	}
	printLeftOut(w, "Left out", cy.LeftOut)
}

// printLeftOut prints a list under a title, nothing when it is empty.
func printLeftOut(w io.Writer, title string, list []plan.LeftOut) {
	if len(list) == 0 {
		return
	}
	fmt.Fprintf(w, "\n%s:\n", title)
	t := terminal.NewTable(w)
	for _, l := range list {
		fmt.Fprintf(t, "  %s\t%s\t%s\n", subject(l), l.Why.Code, l.Why.Readable())
	}
	t.Flush()
}

func outcome(p plan.Plan) string {
	if text := p.Outcome.Readable(); text != "" {
		return text
	}
	if len(p.Decisions) == 0 {
		return "nothing to do"
	}
	return units.Count(len(p.Decisions), "decision")
}

func printLoads(w io.Writer, cy *engine.Cycle) {
	t := terminal.NewTable(w)
	fmt.Fprintln(t, "BROKER\tLOAD %\tMB/S\tMSG/S\tBUNDLES\tHEARD")
	brokers := slices.Clone(cy.Snapshot.Brokers)
	slices.SortStableFunc(brokers, func(a, b balance.Broker) int { return terminal.Natural(a.ID, b.ID) })
	for i := range brokers {
		b := &brokers[i]
		if b.Load == nil {
			fmt.Fprintf(t, "%s\t\t\t\t\tnever\n", b.ID)
			continue
		}
		heard := fmt.Sprintf("%.0f s ago", float64(cy.At-b.LoadHeard)/1000)
		if b.Estimated {
			heard = "estimated"
		}
		fmt.Fprintf(t, "%s\t%.1f\t%.3f\t%.0f\t%d\t%s\n", b.ID, b.Load.WeightedMaxEMA*100,
			(b.Load.MsgThroughputIn+b.Load.MsgThroughputOut)/1e6, b.Load.MsgRateIn+b.Load.MsgRateOut, b.Load.BundleCount, heard)
	}
	t.Flush()
	fmt.Fprintln(w)
}

func printDecisions(w io.Writer, cy *engine.Cycle) {
	refused := map[string]plan.Reason{}
	for _, r := range cy.Verdict.Refused {
		refused[r.Decision.Bundle] = r.Why
	}
	t := terminal.NewTable(w)
	fmt.Fprintln(t, "ACTION\tBUNDLE\tFROM\tTO\tMB/S\tTOPICS\tWHY")
	for _, d := range cy.Plan.Decisions {
		why := d.Why.Readable()
		if r, no := refused[d.Bundle]; no {
			why = "HELD BACK: " + r.Readable()
		}
		to := cmp.Or(d.Destination, "(the cluster chooses)")
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%.3f\t%d\t%s\n", d.Action, d.Bundle, d.Source, to, d.Throughput/1e6, d.Topics, why)
	}
	t.Flush()
}

// subject is what a left-out entry is about.
func subject(l plan.LeftOut) string {
	var parts []string
	for _, part := range []string{l.Bundle, l.Broker, l.Other} {
		if part != "" {
			parts = append(parts, part)
		}
	}
	return strings.Join(parts, " -> ")
}
