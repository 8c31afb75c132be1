package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cenkalti/backoff/v4"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
)

func newRestartGate(a *app) *cobra.Command {
	var q inspect.Question
	cmd := &cobra.Command{
		Use:   "restart-gate",
		Short: "Check whether it is safe to restart a broker",
		Long: `A restart is safe once these conditions have held for --calm: every broker is registered, ready, healthy and
reporting; no bundle is in flight; the service unit state channel has no anomaly; and the other brokers have enough
headroom. It is never safe while storage or metadata is failing, or while one of these conditions cannot be checked.

A broker that is down is missing from the registry, so the gate needs the expected count. It uses the count that a
Ballast leader has recorded, or --brokers.

After a restart, pass --restarted BROKER: the old process would pass the gate if it has not stopped yet.

Exit code: 0 if a restart is safe, 2 if it is not, 1 for an error.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			g, err := a.restartGate(cmd.Context(), q)
			if err != nil {
				return err
			}
			err = a.print(g, func() {
				fmt.Fprintln(a.stdout, g)
				terminal.Reasons(a.stdout, "Why", g.Why)
			})
			return cmp.Or(err, exitIf(!g.Open, exitPlanned))
		},
	}
	outputFlag(cmd)
	cmd.Flags().DurationVar(&q.Wait, "wait", 0, "maximum time to wait until a restart is safe")
	cmd.Flags().DurationVar(&q.Calm, "calm", inspect.DefaultCalm, "how long all conditions must hold")
	cmd.Flags().StringVar(&q.Restarted, "restarted", "", "broker that must have restarted since its drain began")
	gateFlags(cmd.Flags(), &q)
	return cmd
}

// gateFlags are the flags of commands that ask whether a broker may be restarted.
func gateFlags(f *pflag.FlagSet, q *inspect.Question) {
	f.IntVar(&q.Want, "brokers", 0, "expected broker count; 0 = the recorded count")
	f.BoolVar(&q.Full, "overload", false, "allow a restart that would overload the other brokers")
}

// restartGate judges whether the next broker may be restarted. While there is time to wait, a cluster that does not
// answer is asked again: it may be the broker that restarts which was asked.
func (a *app) restartGate(ctx context.Context, q inspect.Question) (*drain.Opening, error) {
	if a.api != nil {
		return a.apiGate(ctx, q)
	}
	if q.Wait == 0 { // a gate that waits must notice when a broker recovers
		a.impatient(0)
	}
	end := time.Now().Add(q.Wait)
	return backoff.RetryWithData(func() (*drain.Opening, error) {
		q.Wait = max(0, time.Until(end))
		g, err := a.judgeGate(ctx, q)
		if err != nil && q.Wait == 0 || inspect.Denied(err) {
			err = backoff.Permanent(err)
		}
		return g, err
	}, backoff.WithContext(backoff.NewConstantBackOff(time.Second), ctx))
}

func (a *app) judgeGate(ctx context.Context, q inspect.Question) (*drain.Opening, error) {
	s, err := a.connect(ctx)
	if err != nil {
		var failed *webclient.Error
		if !errors.As(err, &failed) || !failed.Temporary {
			err = backoff.Permanent(err) // wrong settings, say
		}
		return nil, err
	}
	defer s.Close()
	if q.Wait > 0 {
		return s.judgeGate(ctx, q)
	}
	// In an outage, reading topics takes until their timeouts. The health checks answer sooner.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	closed := make(chan *drain.Opening, 1)
	go func() {
		g := inspect.ClosedByOutage(ctx, s.Cluster, q.Want)
		if closed <- g; g != nil {
			cancel()
		}
	}()
	g, err := s.judgeGate(ctx, q)
	if err == nil { // otherwise an outage may explain the error
		cancel()
	}
	if outage := <-closed; outage != nil {
		return outage, nil
	}
	return g, err
}

func (s *session) judgeGate(ctx context.Context, q inspect.Question) (*drain.Opening, error) {
	l, err := s.LiveWithDelay(ctx)
	if err != nil {
		return nil, err
	}
	defer l.End()
	return l.Gate(ctx, q)
}
