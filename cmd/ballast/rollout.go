package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ops/rollout"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics/event"
)

func newRollout(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rollout",
		Short: "Restart the brokers one after the other, each empty and none while another is away",
		Args:  commandsOnly,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newRolloutRestart(a))
	return cmd
}

// rolloutOptions say which brokers are restarted, and by whom.
type rolloutOptions struct {
	execute, all                  bool
	output, reason                string
	with, set, namespace, kubeAPI string
	limit                         time.Duration
	gate                          inspect.Question
}

func newRolloutRestart(a *app) *cobra.Command {
	var o rolloutOptions
	cmd := &cobra.Command{
		Use:   "restart [BROKER...]",
		Short: "Restart brokers one after the other: gate, drain, restart, wait until it serves, undrain",
		Long: `For each broker it waits until all others serve and no bundle is on its way, drains it, restarts it, waits
until it serves again, and lets it take bundles. The broker that leads comes last. It stops at the first thing that goes
wrong, and says how to go on.

Brokers in a StatefulSet are restarted by deleting their pods, those alone that do not run its newest revision, unless
--all: change the image or the settings with the updateStrategy OnDelete, then run this. Run again, it goes on where it
stopped. Elsewhere name a command with --restart-with; it has to return after the old process has ended.

Without --execute it shows the plan. Exit code: 0 it is done, or there is nothing to do; 2 there is a plan; 1 it
stopped.`,
		PreRunE: func(*cobra.Command, []string) error {
			if o.with != "" {
				if err := (rollout.Command{Line: o.with}).Check(); err != nil {
					return err
				}
			}
			if o.limit < time.Second {
				return fmt.Errorf("--limit is %v: it must be at least 1s", o.limit)
			}
			return checkOutput(o.output)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := a.rolloutPlan(cmd.Context(), o, args)
			switch {
			case err != nil:
				return err
			case !o.execute && o.output != "table":
				err = a.encode(o.output, p)
			case !o.execute || len(p.Brokers) == 0:
				printRollout(a.stdout, p, o)
			default:
				return a.rollout(cmd.Context(), p, o, cmd.Flags())
			}
			if err == nil && len(p.Brokers) > 0 {
				return exitCode(exitPlanned)
			}
			return err
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.execute, "execute", false, "do it; without, only the plan is shown")
	f.BoolVar(&o.all, "all", false, "pods of the newest revision, too")
	f.StringVar(&o.with, "restart-with", "", "command that restarts a broker; {host} and {broker} stand for it")
	f.StringVar(&o.set, "statefulset", "", "the brokers' StatefulSet (default: by their names)")
	f.StringVar(&o.namespace, "kube-namespace", "", "its namespace (default: that of this pod)")
	f.StringVar(&o.kubeAPI, "kube-api", "", "address of kubectl proxy, outside of Kubernetes")
	f.DurationVar(&o.limit, "limit", 15*time.Minute,
		"how long each wait may take: until a broker may be restarted, is empty, serves again")
	gateFlags(f, &o.gate)
	f.DurationVar(&o.gate.Calm, "calm", 3*time.Second, "for how long everything must be well before a broker is touched")
	f.StringVar(&o.reason, "reason", "rollout restart", "why; it goes into the decision log")
	outputFlag(f, &o.output)
	return cmd
}

// rolloutPlan is what a rollout would do.
type rolloutPlan struct {
	Brokers []rolloutBroker `json:"brokers"` // in their order
	Current int             `json:"current"` // brokers that need no restart
	There   int             `json:"there"`   // brokers that are registered
	Want    int             `json:"want"`    // brokers that must be before one is restarted

	restarter rollout.Restarter
	noWay     error // why there is none
}

type rolloutBroker struct {
	ID      string `json:"broker"`
	Bundles int    `json:"bundles"`
	Leads   bool   `json:"leads,omitempty"`
}

// rolloutPlan finds the brokers that are to be restarted.
func (a *app) rolloutPlan(ctx context.Context, o rolloutOptions, named []string) (*rolloutPlan, error) {
	s, err := a.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	ids, err := s.Admin.BrokerIDs(ctx)
	if err != nil {
		return nil, err
	}
	leader, err := s.Admin.Leader(ctx)
	if err != nil {
		return nil, err
	}
	p := &rolloutPlan{There: len(ids), Want: o.gate.Want, Brokers: []rolloutBroker{}}
	if p.Want == 0 {
		lately, err := inspect.Wanted(ctx, s.Topics)
		if err != nil {
			return nil, err
		}
		p.Want = max(lately, len(ids))
	}
	chosen := ids
	if len(named) > 0 {
		for _, id := range named {
			if !slices.Contains(ids, id) {
				return nil, inspect.NotRegistered("BROKER", id, ids)
			}
		}
		chosen = named
	}
	all := chosen
	if p.restarter, chosen, err = o.restarter(ctx, chosen); errors.Is(err, rollout.ErrNoWay) && !o.execute {
		p.noWay, chosen = err, all
	} else if err != nil {
		return nil, err
	}
	p.Current = len(ids) - len(chosen)
	if len(named) > 0 {
		p.Current = len(named) - len(chosen)
	}
	chosen = slices.Clone(chosen)
	slices.SortStableFunc(chosen, func(x, y string) int {
		switch leader { // it comes last, so that the lead changes once
		case x:
			return 1
		case y:
			return -1
		}
		return terminal.Natural(x, y)
	})
	extensible := s.Extensible() // pulsar/system holds its ownership log
	for _, id := range chosen {
		owned, err := inspect.Served(ctx, s.Cluster, id)
		if err != nil {
			return nil, err
		}
		leave := slices.DeleteFunc(owned, func(bundle string) bool { // as a drain does
			return event.IsBrokerBound(bundle) || extensible && event.IsSystem(bundle)
		})
		p.Brokers = append(p.Brokers, rolloutBroker{ID: id, Bundles: len(leave), Leads: id == leader})
	}
	return p, nil
}

var ordinal = regexp.MustCompile(`-\d+$`)

// restarter is who restarts brokers, and which of them need it.
func (o rolloutOptions) restarter(ctx context.Context, ids []string) (rollout.Restarter, []string, error) {
	if o.with != "" {
		return rollout.Command{Line: o.with, Limit: o.limit}, ids, nil
	}
	name := o.set
	if name == "" && len(ids) > 0 {
		host, _, _ := strings.Cut(ids[0], ":")
		pod, _, _ := strings.Cut(host, ".")
		name = ordinal.ReplaceAllString(pod, "")
	}
	set, err := rollout.InCluster(o.kubeAPI, o.namespace, name)
	if err != nil {
		return nil, nil, err
	}
	set.Limit = o.limit
	outdated, err := set.Outdated(ctx, ids)
	if o.all && err == nil {
		outdated = ids
	}
	return set, outdated, err
}

func printRollout(w io.Writer, p *rolloutPlan, o rolloutOptions) {
	if len(p.Brokers) == 0 {
		fmt.Fprintf(w, "Nothing to do: %s %s the newest revision; --all restarts them all the same.\n",
			units.Count(p.Current, "broker"), runs(p.Current))
		return
	}
	how := "its pod is deleted"
	if o.with != "" {
		how = o.with
	} else if p.noWay != nil {
		how = "as you say"
	}
	fmt.Fprintf(w, "%s would be restarted, one after the other.\n\n", units.Count(len(p.Brokers), "broker"))
	t := terminal.NewTable(w)
	fmt.Fprintln(t, "\tBROKER\tBUNDLES THAT LEAVE FIRST\t")
	for i, b := range p.Brokers {
		note := ""
		if b.Leads {
			note = "leads, so it comes last"
		}
		fmt.Fprintf(t, "%d\t%s\t%d\t%s\n", i+1, b.ID, b.Bundles, note)
	}
	t.Flush()
	fmt.Fprintln(w)
	if p.There < p.Want {
		terminal.Line(w, "Waits", fmt.Sprintf("%d brokers are registered, %d are wanted (--brokers): "+
			"none is restarted before", p.There, p.Want))
	}
	terminal.Line(w, "Each",
		fmt.Sprintf("wait until all %d brokers serve; drain; restart (%s); wait until it serves; undrain",
			p.Want, how))
	if p.Current > 0 {
		terminal.Line(w, "Others", units.Count(p.Current, "broker")+" "+runs(p.Current)+" the newest revision already")
	}
	if p.noWay != nil {
		fmt.Fprintf(w, "\nNothing was changed, and --execute cannot do it yet: %v.\n", p.noWay)
		return
	}
	fmt.Fprintln(w, "\nNothing was changed: --execute does it.")
}

// rollout restarts the brokers of a plan.
func (a *app) rollout(ctx context.Context, p *rolloutPlan, o rolloutOptions, flags *pflag.FlagSet) error {
	var ids []string
	for _, b := range p.Brokers {
		ids = append(ids, b.ID)
	}
	r := rollout.Rollout{
		Brokers: ids, Restarter: p.restarter, Now: time.Now,
		Gate: func(ctx context.Context, next string) error {
			q := o.gate
			q.Want, q.Next, q.Full, q.Wait = p.Want, next, q.Full || next == "", o.limit
			return a.gateOpens(ctx, q)
		},
		Drain: func(ctx context.Context, id string) error {
			return a.emptied(ctx, id, len(ids)-slices.Index(ids, id)-1, o)
		},
		Undrain: func(ctx context.Context, id string) error {
			return a.quietly(func(q *app) error { return q.undrain(ctx, o.drain(id)) })
		},
		Say: func(format string, args ...any) { fmt.Fprintf(a.stdout, format+"\n", args...) },
	}
	err := r.Run(ctx)
	var stopped *rollout.Stopped
	if errors.As(err, &stopped) {
		return fmt.Errorf("the rollout stopped at %w%s", stopped, goOn(stopped, flags))
	}
	return err
}

// commandWait is how long the leader is waited for.
const commandWait = 15 * time.Second

// goOn says how to go on after a rollout has stopped.
func goOn(s *rollout.Stopped, flags *pflag.FlagSet) string {
	var out strings.Builder
	if s.Drained {
		fmt.Fprintf(&out, "\n%s gets no bundles until you run: ballast undrain %s", s.Broker, s.Broker)
	}
	if len(s.Left) == 0 {
		return out.String()
	}
	fmt.Fprintf(&out, "\nTo go on: ballast rollout restart %s", strings.Join(s.Left, " "))
	flags.Visit(func(f *pflag.Flag) {
		if f.Value.Type() == "bool" {
			fmt.Fprintf(&out, " --%s", f.Name)
			return
		}
		fmt.Fprintf(&out, " --%s '%s'", f.Name, f.Value)
	})
	return out.String()
}

// gateOpens waits until a broker may be restarted.
func (a *app) gateOpens(ctx context.Context, q inspect.Question) error {
	g, err := a.restartGate(ctx, q)
	if err != nil || g.Open {
		return err
	}
	var why []string
	for _, l := range g.Why {
		why = append(why, strings.TrimSpace(subject(l)+" "+l.Why.Readable()))
	}
	return fmt.Errorf("after %v no broker may be restarted: %s", q.Wait, someOf(why, 3))
}

// emptied drains a broker, after which some more are. What cannot leave it is an error.
func (a *app) emptied(ctx context.Context, id string, more int, o rolloutOptions) error {
	d := o.drain(id)
	d.Follow, d.More, d.Stands = o.limit, more, true
	return a.quietly(func(q *app) error { return q.drain(ctx, d, "table") })
}

// drain is the order to drain a broker, or to end that.
func (o *rolloutOptions) drain(id string) operate.Drain {
	return operate.Drain{Broker: id, By: operator(), Reason: o.reason, Wait: commandWait}
}

// quietly runs a command whose output is of interest only if it fails.
func (a *app) quietly(do func(*app) error) error {
	var out bytes.Buffer
	q := *a
	q.stdout, q.paper, q.looks = &out, nil, true
	err := do(&q)
	if code := exitCode(0); errors.As(err, &code) {
		return fmt.Errorf("it did not end well:\n%s", bytes.TrimSpace(out.Bytes()))
	}
	return err
}
