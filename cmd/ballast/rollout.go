package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ops/rollout"
	"github.com/ballast-lb/ballast/internal/ui/opstext"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
)

func newRollout(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rollout",
		Short: "Drain and restart brokers, one at a time or in batches",
		Args:  commandsOnly,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newRolloutRestart(a))
	return cmd
}

// commandWait is how long a rollout waits for the leader to acknowledge a command.
const commandWait = 15 * time.Second

type rolloutOptions struct {
	rollout.Options
	execute, unserved bool
	reason, sets      string
	gate              inspect.Question
}

func newRolloutRestart(a *app) *cobra.Command {
	var o rolloutOptions
	cmd := &cobra.Command{
		Use:   "restart [BROKER...]",
		Short: "Restart each broker once it is empty and all others are serving",
		Long: `For each broker, waits until all brokers are serving and no move is in flight, drains it, restarts it,
waits until its start time has changed and it serves again, undrains it, and sends it one bundle to check that clients
can use it. Unhealthy brokers go first, and Pulsar's leader last. The rollout stops at the first failure and prints the
command to resume.

With --batch, it restarts one broker first and then several of one zone at once, as many as the others can replace.

On Kubernetes, it evicts the pods that are not at their StatefulSet's latest revision, respecting disruption budgets.
Set updateStrategy to OnDelete, change the image or settings, then run it. Elsewhere, pass --restart-with. That command
must not prompt for input.

Without --execute, this is a dry run. Exit code: 0 done or nothing to do; 2 there is a plan; 1 the rollout stopped,
or would harm clients in a way that --accept does not name.`,
		PreRunE: func(*cobra.Command, []string) error { return o.check() },
		RunE: func(cmd *cobra.Command, args []string) error {
			a.looks = true // omits the info log of each step's new connection
			o.Brokers, o.Want, o.DryRun = args, o.gate.Want, !o.execute
			o.gate.Full = o.gate.Full || slices.Contains(o.Accept, plan.Overload)
			o.StatefulSets = strings.Fields(strings.ReplaceAll(o.sets, ",", " "))
			return a.rolloutRestart(cmd.Context(), o, cmd.Flags())
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.execute, "execute", false, "restart the brokers instead of showing the plan")
	f.BoolVar(&o.All, "all", false, "also restart pods that are up to date")
	f.IntVar(&o.Batch, "batch", 1, "maximum number of brokers of one zone to restart at once; 0 = no limit")
	f.BoolVar(&o.unserved, "allow-unserved", false,
		"restart a broker even if isolation policies let no other one serve its bundles")
	acceptFlags(f, &o.Accept)
	f.StringVar(&o.Command, "restart-with", "", "shell command that restarts {host} or {broker}")
	f.StringVar(&o.sets, "statefulset", "",
		"comma-separated broker StatefulSets (default: ballastKubeStatefulSets, else the pods' owners)")
	f.StringVar(&o.Kube.Namespace, "kube-namespace", "",
		"namespace of the brokers (default: from their DNS names, else the context or this pod)")
	f.StringVar(&o.Kube.Kubeconfig, "kubeconfig", "", "kubeconfig file (default: this pod's service account)")
	f.StringVar(&o.Kube.Context, "kube-context", "", "kubeconfig context to use")
	f.StringVar(&o.Kube.Proxy, "kube-api", "", "address of kubectl proxy, instead of a kubeconfig")
	f.DurationVar(&o.Limit, "limit", 15*time.Minute, "maximum time for each step")
	gateFlags(f, &o.gate)
	f.DurationVar(&o.gate.Calm, "calm", 3*time.Second, "how long the cluster must be healthy before each step")
	f.StringVar(&o.reason, "reason", "rollout restart", "reason to record in the decision log")
	outputFlag(cmd)
	return cmd
}

func (o *rolloutOptions) check() error {
	if o.Command != "" {
		if err := (rollout.Command{Line: o.Command}).Check(); err != nil {
			return err
		}
	}
	if o.Kube.Kubeconfig+o.Kube.Context != "" && o.Kube.Proxy+o.Command != "" {
		return errors.New("--kubeconfig and --kube-context cannot be combined with --kube-api or --restart-with")
	}
	if o.Batch < 0 {
		return fmt.Errorf("--batch is %d: it must be a number of brokers, or 0 for no limit", o.Batch)
	}
	if o.Limit < time.Second {
		return fmt.Errorf("--limit is %v: it must be at least 1s", o.Limit)
	}
	return nil
}

func (a *app) rolloutRestart(ctx context.Context, o rolloutOptions, flags *pflag.FlagSet) error {
	s, err := a.connect(ctx)
	if err != nil {
		return err
	}
	if o.Command != "" && o.sets+o.Kube.Namespace+o.Kube.Proxy != "" {
		s.Logger.Warn("--statefulset, --kube-namespace and --kube-api have no effect with --restart-with: " +
			"to restart only some brokers, name them")
	}
	planned := rollout.Repeat(ctx, rollout.ReportEvery, func(context.Context) {
		if o.execute && a.output == "table" {
			fmt.Fprintln(a.stdout, "[all brokers left] checking what the drains would do to clients")
		}
	})
	p, err := rollout.NewPlan(ctx, s.Cluster, o.Options)
	if errors.Is(err, rollout.ErrUnhealthyOwner) && s.RescueTopics(ctx) {
		p, err = rollout.NewPlan(ctx, s.Cluster, o.Options)
	}
	if err != nil {
		if why := inspect.Outage(ctx, s.Cluster); !why.IsZero() {
			err = fmt.Errorf("nothing was restarted (%s): %s: %w", why.Code, why.Readable(), err)
		}
	} else if !o.execute && !o.gate.Full && len(p.Brokers) > 0 {
		p.CheckHeadroom(ctx, s.Cluster)
	}
	planned()
	s.Close()
	if err != nil {
		return err
	}
	if len(p.Skipped) > 0 {
		s.Logger.Warn("skipping brokers outside the selected StatefulSets: " + units.SomeOf(p.Skipped, 3))
	}
	harmful := p.Refusal()
	switch {
	case !o.execute && a.output != "table":
		err = a.encode(p)
	case !o.execute || p.Done():
		opstext.Rollout(a.stdout, p, o.Command)
	case p.Restarter == nil:
		return rollout.ErrNoRestarter
	case len(p.Obstacles()) > 0 && !o.unserved:
		return errors.New("nothing was restarted: " + p.Obstacles()[0])
	case harmful != nil && a.output != "table":
		err = a.encode(p)
	case harmful != nil:
	default:
		return a.rollout(ctx, p, o, flags)
	}
	if err = errors.Join(err, harmful); err == nil && !p.Done() {
		return exitCode(exitPlanned)
	}
	return err
}

// rollout executes a plan. The drains share one session, so that each knows what the earlier ones have moved. The other
// steps open their own, so that they judge the cluster afresh.
func (a *app) rollout(ctx context.Context, p *rollout.Plan, o rolloutOptions, flags *pflag.FlagSet) error {
	var shared *session
	err := a.quietly(func(q *app) (err error) {
		shared, err = q.connect(ctx)
		return err
	})
	if err != nil {
		return err
	}
	defer shared.Close()
	defer shared.KeepView()()
	var printing sync.Mutex
	var cautioned sync.Once
	emptied := "" // a broker between its drain and its restart, which need not be healthy
	proofs := &canaries{Session: shared.Session, served: map[string][]operate.Canary{},
		order: operate.Order{By: operator(), Reason: o.reason, Wait: o.Limit}}
	if p.ZonesUnmatched {
		shared.Logger.Warn(rollout.UnmatchedZones)
	}
	stuck := rollout.NewTopics(shared.Cluster)
	var r *rollout.Rollout
	var drained []*operate.Result
	r = &rollout.Rollout{
		Plan: p, Now: time.Now,
		Outage: func(ctx context.Context) plan.Reason { return inspect.Outage(ctx, shared.Cluster) },
		Unhealthy: func(ctx context.Context) []string {
			faults, _ := inspect.Unhealthy(ctx, shared.Cluster)
			if len(faults) > 0 { // the gate and the drain need the decision log
				shared.RescueTopics(ctx)
			}
			return slices.Collect(maps.Keys(faults))
		},
		Watch: func(ctx context.Context, id string) rollout.Ended {
			return rollout.WatchProcess(ctx, shared.Cluster, id, o.Limit)
		},
		Prove: proofs.prove,
		Swept: func(ctx context.Context) error {
			return stuck.Check(ctx, func(doubt error) { r.Say("Waiting for the leader's next search, because %v.", doubt) })
		},
		Gate: func(ctx context.Context, next string) error {
			q, stopping := o.gate, emptied
			q.Waiting = r.Waiting
			q.Want, q.Next, q.Full, q.Wait = p.Want, cmp.Or(next, emptied), q.Full || next == "", o.Limit
			q.Excused, q.OfRollout, emptied = r.Excused(), true, ""
			err := a.gateOpens(ctx, q, func(why plan.Reason) {
				cautioned.Do(func() { r.Say("Caution: %s.", why.Readable()) })
			})
			if err != nil || stopping == "" {
				return err
			}
			return shared.MayStop(ctx, stopping, drained[len(drained)-1])
		},
		Batch: func(ctx context.Context, left []string) ([]string, error) {
			s, err := a.connect(ctx)
			if err != nil {
				return nil, err
			}
			defer s.Close()
			return p.Grow(ctx, s.Cluster, left)
		},
		Drain: func(ctx context.Context, batch, restarted []string, remaining int) error {
			emptied = batch[0]
			stuck.Note(ctx, batch)
			for _, id := range batch {
				proofs.remember(ctx, id)
			}
			return a.quietly(func(q *app) error {
				results, err := q.emptied(ctx, shared, batch, restarted, remaining, o)
				drained = append(drained, results...)
				return err
			})
		},
		Undrain: func(ctx context.Context, id string) error {
			return a.quietly(func(q *app) error { return q.undrain(ctx, o.drain(id)) })
		},
		Say: func(format string, args ...any) {
			printing.Lock()
			defer printing.Unlock()
			fmt.Fprintf(a.stdout, format+"\n", args...)
		},
	}
	err = r.Run(ctx)
	var stopped *rollout.Stopped
	if errors.As(err, &stopped) {
		if ctx.Err() != nil && !timedOut(ctx) {
			stopped.Err = errors.New("interrupted")
		}
		if stopped.Unproven != "" && ctx.Err() == nil { // the last drain has withdrawn it
			stopped.Err = errors.Join(stopped.Err, drained[len(drained)-1].LeftBehind(stopped.Unproven))
		}
		stopped.Drained = stillDrained(ctx, shared, stopped)
		return fmt.Errorf("%w%s", stopped, resumeAdvice(stopped, flags, a.flags))
	}
	return errors.Join(err, operate.Silenced(drained...)) // any restart would silence them, so they stop no rollout
}

// gateOpens waits until a broker may be restarted. It passes on a condition that the gate could not verify.
func (a *app) gateOpens(ctx context.Context, q inspect.Question, unverified func(plan.Reason)) error {
	g, err := a.restartGate(ctx, q)
	if err == nil && !g.Unverified.IsZero() {
		unverified(g.Unverified)
	}
	if err != nil || g.Open {
		return err
	}
	var why []string
	for _, l := range g.Why {
		why = append(why, strings.TrimSpace(terminal.Subject(l)+" "+l.Why.Readable()))
	}
	text := units.SomeOf(why, 3)
	if len(why) > 0 && slices.Contains([]string{drain.GateNoRoom.ID, drain.GateUnderstated.ID}, g.Why[0].Why.Code) {
		text += ". If the earlier drains caused this, let ballast run rebalance first; --overload restarts anyway"
	}
	return fmt.Errorf("a restart is still unsafe after %s: %s", units.Duration(q.Wait), text)
}

// emptied drains a batch, after which some more brokers are. What cannot leave it is an error, unless that is allowed.
func (a *app) emptied(ctx context.Context, s *session, batch, restarted []string, more int,
	o rolloutOptions) ([]*operate.Result, error) {
	drains := make([]operate.Drain, len(batch))
	for i, id := range batch {
		d := o.drain(id)
		d.Follow, d.More, d.Stands, d.Prefer = o.Limit, more, true, restarted
		d.Also, d.Progress = slices.Delete(slices.Clone(batch), i, i+1), func(operate.DrainProgress) {}
		drains[i] = d
	}
	results, err := s.DrainTogether(ctx, drains...)
	if faulty := cannotServe(results, restarted, err); faulty != nil {
		return results, faulty
	}
	for i, out := range results {
		if err == nil && !o.unserved && slices.ContainsFunc(out.LeftOut, operate.Nowhere) {
			opstext.Drained(a.stdout, batch[i], out, true, a.wide)
			return results, exitCode(exitError)
		}
	}
	return results, err
}

// drain is the order to drain a broker, or to end that.
func (o *rolloutOptions) drain(id string) operate.Drain {
	d := operate.Drain{Broker: id, By: operator(), Reason: o.reason, Wait: commandWait, Owner: rollout.Owner,
		Accept: slices.Clone(o.Accept)}
	if o.gate.Full {
		d.Accept = append(d.Accept, plan.Overload)
	}
	return d
}

// quietly runs a command whose output is of interest only if it fails.
func (a *app) quietly(do func(*app) error) error {
	var out bytes.Buffer
	q := *a
	q.stdout, q.paper = &out, nil
	err := do(&q)
	if code := exitCode(0); errors.As(err, &code) {
		return fmt.Errorf("the operation failed:\n%s", bytes.TrimSpace(out.Bytes()))
	}
	return err
}
