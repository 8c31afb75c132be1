package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/pulsar/retention"
	"github.com/ballast-lb/ballast/internal/util/plaintext"
	"github.com/ballast-lb/ballast/internal/util/units"
)

func newRelease(a *app) *cobra.Command {
	var accept string
	cmd := &cobra.Command{
		Use:   "release",
		Short: "Restore the cluster settings and policies that Ballast changed",
		Long: `Restores built-in load shedding and the report settings after a crash. Settings that someone has changed since
keep their value. It is refused while a Ballast process is leading; stopping that process restores them.

If you enabled built-in shedding while Ballast was balancing, this also allows --take-over again.

It also restores retention that was raised for readers, once they have caught up or an hour after their move, and
lists what stays raised.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if accept != "" && accept != readerSkip {
				return fmt.Errorf("--accept takes only %s here, not %q", readerSkip, accept)
			}
			return a.release(cmd.Context(), accept == readerSkip)
		},
	}
	cmd.Flags().StringVar(&accept, "accept", "",
		"`HARM` to accept: "+readerSkip+" restores retention at once, so readers that are behind skip messages")
	return cmd
}

const readerSkip = string(plan.ReaderSkip)

func (a *app) release(ctx context.Context, skipReaders bool) error {
	s, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	settings, err := a.releaseSettings(ctx, s) // first, because nobody may be balancing
	if ctx.Err() != nil {
		return cmp.Or(err, ctx.Err())
	}
	policies, failed := a.releaseRetention(ctx, s, skipReaders)
	if err = errors.Join(err, failed); err == nil && !settings && !policies {
		_, err = fmt.Fprintln(a.stdout, "nothing to restore: Ballast has not changed the cluster's settings")
	}
	return err
}

// releaseRetention restores the retention policies that are due, lists the others, and reports whether there were any.
func (a *app) releaseRetention(ctx context.Context, s *session, skipReaders bool) (found bool, err error) {
	raised, err := s.Retention().Raised(ctx)
	if err != nil || len(raised) == 0 {
		return false, err
	}
	lock, left := s.Lock(), raised
	advice := "Run ballast release again later, or add --accept " + readerSkip + " to restore it now."
	switch err = lock.Acquire(ctx, false); {
	case err == nil:
		left, err = s.Retention().Restore(ctx, skipReaders)
		err = errors.Join(err, lock.Release())
	case errors.Is(err, leader.ErrNotHolder) && skipReaders:
		return true, errors.New("a Ballast leader is running; stop it to restore retention now")
	case errors.Is(err, leader.ErrNotHolder):
		err, advice = nil, "The running leader will restore it."
	}
	for _, r := range raised {
		ended := !slices.ContainsFunc(left, func(l retention.Record) bool { return l.Scope == r.Scope })
		if ended && (r.Raises() || r.Lowers()) {
			what := "temporary retention has ended"
			if r.Lowers() {
				what = "its merge threshold is restored, so Pulsar may merge its segments again"
			}
			fmt.Fprintf(a.stdout, "%s: %s\n", plaintext.Name(r.Scope), what)
		}
	}
	left = slices.DeleteFunc(slices.Clone(left), func(r retention.Record) bool { return !r.Raises() })
	for _, r := range left {
		fmt.Fprintf(a.stdout, "%s: retention stays raised for %s, for at most %s more\n", plaintext.Name(r.Scope),
			units.Count(len(r.Readers()), "reader"), units.Duration(max(0, time.Until(r.Until()))))
	}
	if len(left) > 0 {
		fmt.Fprintln(a.stdout, advice)
	}
	return true, err
}

// releaseSettings undoes a take-over, and reports whether there was one.
func (a *app) releaseSettings(ctx context.Context, s *session) (found bool, err error) {
	lock := s.Lock()
	takeOvers := s.TakeOvers(leader.Locked(s.Admin, lock))
	defer func() {
		if err != nil {
			return
		}
		if off := takeOvers.CheckShedding(ctx); off != nil {
			fmt.Fprintln(a.stderr, "warning:", off)
		}
	}()
	if cleared, err := takeOvers.ClearOverride(ctx); err != nil {
		return false, err
	} else if cleared {
		fmt.Fprintln(a.stdout, "Override cleared: --take-over can disable built-in shedding again.")
	}
	if lost, err := takeOvers.Recover(ctx); err != nil {
		return false, err
	} else if lost {
		fmt.Fprintln(a.stdout, "The take-over record is lost, so the brokers' own configuration replaces Ballast's values.")
	}
	if current, err := takeOvers.Current(ctx); err != nil || current == nil {
		return false, err
	}
	if err := lock.Acquire(ctx, false); err != nil {
		if errors.Is(err, leader.ErrNotHolder) {
			return true, errors.New("a Ballast leader is running; stop it to restore the settings")
		}
		return false, err
	}
	defer func() { err = errors.Join(err, lock.Release()) }()
	restored, err := takeOvers.Undo(ctx)
	for _, r := range restored {
		fmt.Fprintln(a.stdout, r)
	}
	return true, err
}
