package main

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/kube"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/sim/wire"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
)

// session is a connection to a cluster, and what a command needs besides.
type session struct {
	*operate.Session
	metrics *leader.Metrics // nil = none
	hub     *dashboard.Hub  // nil = there are no pages
}

// connect is reach for a cluster on which something can be planned.
func (a *app) connect(ctx context.Context) (*session, error) { return a.open(ctx, connect.To) }

// impatient keeps a command that only reads from waiting for one broker, for longer than it was told to wait.
func (a *app) impatient(wait time.Duration) { a.patience = max(wait, connect.CommandPatience) }

// reach connects to a cluster, also to one none of whose brokers can be asked.
func (a *app) reach(ctx context.Context) (*session, error) { return a.open(ctx, connect.Reach) }

func (a *app) open(ctx context.Context,
	to func(context.Context, connect.Options) (*connect.Cluster, error)) (*session, error) {
	o, given, err := a.options()
	if err != nil {
		return nil, err
	}
	for _, note := range given.Notes { // settings that are ignored, repeated or deprecated
		o.Logger.Warn(note.Text, "code", note.Code)
	}
	c, err := to(ctx, o)
	if err != nil {
		return nil, err
	}
	c.Instance = cmp.Or(a.instance, c.Instance)
	a.called(ctx, c.Admin)
	a.warnUnbalanced(ctx, func(ctx context.Context) (bool, error) { return leader.Unwatched(ctx, c.Admin, c.Runtime) })
	return &session{Session: operate.On(c)}, nil
}

// options say which cluster the program was told to connect to, and how.
func (a *app) options() (o connect.Options, given *settings.Layered, err error) {
	own, err := a.ownLayers()
	if err != nil {
		return o, nil, err
	}
	if uses, err := a.usesAPI(own); uses || err != nil {
		return o, nil, cmp.Or(err, needsPulsar(a.running))
	}
	if o.Layers, err = a.layers(); err != nil {
		return o, nil, err
	}
	given, err = connect.Resolve("", o.Layers...)
	if err != nil {
		return o, nil, err
	}
	o.Logger = a.logger(given.Ballast)
	o.NodeZones, o.Unlimited = kube.NodeZones, kube.Unlimited
	o.Embedded = wire.Connect
	if a.embedded != nil {
		o.Embedded = a.embedded
	}
	o.Patience = a.patience
	return o, given, nil
}

// connected makes a command's RunE of a function that needs a session.
func (a *app) connected(run func(context.Context, *session, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		s, err := a.connect(cmd.Context())
		if err != nil {
			return err
		}
		defer s.Close()
		return run(cmd.Context(), s, args)
	}
}
