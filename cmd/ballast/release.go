package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/control/leader"
)

func newRelease(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "release",
		Short: "Restore the cluster settings that --take-over changed",
		Long: `Restores built-in load shedding and the report settings after a crash. Settings that someone has changed since
keep their value. It is refused while a Ballast process is leading; stopping that process restores them.

If you enabled built-in shedding while Ballast was balancing, this also allows --take-over again.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.release(cmd.Context()) },
	}
}

func (a *app) release(ctx context.Context) (err error) {
	s, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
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
		return err
	} else if cleared {
		fmt.Fprintln(a.stdout, "Override cleared: --take-over can disable built-in shedding again.")
	}
	if lost, err := takeOvers.Recover(ctx); err != nil {
		return err
	} else if lost {
		fmt.Fprintln(a.stdout, "The take-over record is lost, so the brokers' own configuration replaces Ballast's values.")
	}
	if current, err := takeOvers.Current(ctx); err != nil || current == nil {
		if err == nil {
			_, err = fmt.Fprintln(a.stdout, "nothing to restore: Ballast has not changed the cluster's settings")
		}
		return err
	}
	if err := lock.Acquire(ctx, false); err != nil {
		if errors.Is(err, leader.ErrNotHolder) {
			return errors.New("a Ballast leader is running; stop it to restore the settings")
		}
		return err
	}
	defer func() { err = errors.Join(err, lock.Release()) }()
	restored, err := takeOvers.Undo(ctx)
	for _, r := range restored {
		fmt.Fprintln(a.stdout, r)
	}
	return err
}
