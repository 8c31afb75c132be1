package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/sizing"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ops/migrate"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/reporter"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/ui/alerts"
	"github.com/ballast-lb/ballast/internal/ui/backend"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
	"github.com/ballast-lb/ballast/internal/util/expiry"
)

const leaveTimeout = 30 * time.Second

func newRun(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Monitor the cluster continuously and, in govern mode, balance it",
		Long: `Runs one cycle every ballastCycleInterval until stopped, and serves the dashboard, API and metrics.

Mode advise is a dry run: it plans and explains, but starts no moves of its own. Mode observe also compares its
plans with the moves of Pulsar's balancer. Mode govern executes its plans. One instance is the leader; the others
are on standby for failover.

Mode govern refuses to start while Pulsar's built-in shedding is enabled. With --take-over, Ballast records the
cluster's settings, disables built-in shedding, and restores the settings on exit. After a crash, restart Ballast or
run "ballast release".

Balancing stops while brokers run different load managers. Once all have switched, Ballast exits so that its
supervisor can restart it for the new load manager.`,
		Args: cobra.NoArgs,
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			for _, x := range []struct{ flag, key string }{{"mode", "ballastMode"}, {"take-over", "ballastTakeOver"},
				{"review", "ballastReview"}} {
				if f := cmd.Flags().Lookup(x.flag); f.Changed {
					a.named = append(a.named, settings.Entry{Key: x.key, Text: f.Value.String(), Where: "--" + x.flag})
				}
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return a.run(cmd.Context()) },
	}
	cmd.Flags().String("mode", string(engine.Advise), "observe, advise or govern")
	cmd.Flags().Bool("take-over", false, "disable Pulsar's built-in shedding while in govern mode")
	cmd.Flags().Bool("review", false, "in govern mode, require ballast approve for each plan (ballastReview)")
	a.addRecordFlags(cmd)
	return cmd
}

// run follows the cluster until it is stopped, or until it was moved to another load manager.
func (a *app) run(ctx context.Context) error {
	s, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	mode, err := engine.ParseMode(s.Settings.Ballast.BallastMode)
	if err != nil {
		return err
	}
	name, err := s.Admin.Name(ctx)
	if err != nil {
		return err
	}
	registry := prometheus.NewRegistry()
	s.metrics = leader.NewMetrics(registry, name)
	s.Reported, s.Sampled = reporter.NewMetrics(registry, name), brokerwatch.NewMetrics(registry, name)
	s.hub = dashboard.NewHub(s.about(name, mode))
	views, stop, err := s.Follow(ctx, connect.Following{
		Publish: reporter.Wanted(s.Settings.Ballast.BallastReport, string(mode)), Keep: mode == engine.Govern,
		Estimate: true, Balancer: mode == engine.Observe, Continuous: true,
	})
	if err != nil {
		return err
	}
	defer stop()
	registry.MustRegister(source.NewCollector(views, name), collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	// The address is taken first: who cannot serve should not have taken anything over.
	var listener net.Listener
	if address := s.Settings.Ballast.BallastHTTPListenAddress; address != "" {
		if a.stage != nil {
			listener = a.stage.pages
		} else if listener, err = net.Listen("tcp", address); err != nil {
			return fmt.Errorf("ballastHttpListenAddress is %q: %w; choose another port with "+
				"--set ballastHttpListenAddress=127.0.0.1:8486, or none with --set ballastHttpListenAddress=", address, err)
		}
		defer listener.Close()
		if listener, err = backend.WithTLS(listener, s.Settings.Ballast); err != nil {
			return err
		}
	}
	guests, err := backend.Access(s.Settings.Ballast, s.Logger)
	if err != nil {
		return err
	}
	service, err := s.service(views, mode)
	if err != nil {
		return err
	}
	recordingFailure, stopRecording, err := a.recordService(s, name, views, service)
	if err != nil {
		return err
	}
	defer stopRecording()
	s.showSteps(service)
	credentials := &expiry.Watch{Read: s.Credentials, Changed: s.hub.SetCredentials, Logger: s.Logger}
	credentials.Update(ctx)
	service.Expiring = credentials.Expiring
	s.Logger.Info("following", "cluster", name, "version", s.Version, "mode", mode, "instance", s.Instance)
	shown := backend.New(s.Session, views, s.hub, operator())
	runs := []func(context.Context) error{service.Run, shown.Run, credentials.Run,
		func(ctx context.Context) error { return inspect.WatchManager(ctx, s.Cluster) }}
	pods, err := s.kubeController(service)
	if err != nil {
		return err
	}
	registry.MustRegister(pods.Collector(name))
	runs = append(runs, pods.Run)
	options := dashboard.Options{Engine: shown, Access: guests, Version: buildVersion(), Connect: connection(s.Settings)}
	topicSource := backend.NewTopics(s.Cluster, s.hub)
	options.Topics, runs = topicSource, append(runs, topicSource.Run)
	if a.stage != nil {
		options.Stage = a.stage.hurts()
		runs = append(runs, func(ctx context.Context) error { return a.stage.follow(ctx, s.hub) })
	}
	registry.MustRegister(alerts.NewCollector(s.hub.Latest, name), alerts.NewRecordingGauge(recordingFailure, name))
	if url := s.Settings.Ballast.BallastWebhookURL; url != "" {
		hook := &alerts.Webhook{URL: url, Client: http.DefaultClient, Logger: s.Logger, Turn: s.Speaker(),
			Recording: recordingFailure, Incidents: s.hub.ChangedIncidents}
		runs = append(runs, func(ctx context.Context) error { return hook.Run(ctx, s.hub.Latest) })
	}
	if listener != nil {
		probes := http.NewServeMux()
		probes.HandleFunc("GET /prestop/{uid}", pods.PreStop)
		addProbes(probes, s.hub.Latest)
		options.Probes, options.Metrics = probes, promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
		handler := dashboard.Handler(s.hub, options)
		runs = append(runs, func(ctx context.Context) error { return serve(ctx, listener, handler) })
	}
	err = together(ctx, runs...)
	if errors.Is(err, context.Canceled) {
		return nil // stopped by the user
	}
	return err
}

func (s *session) about(cluster string, mode engine.Mode) dashboard.About {
	return dashboard.About{Cluster: cluster, LoadManager: migrate.OfClass(s.Class).String(), Pulsar: s.Version,
		Goal: sizing.GoalOf(s.Settings.Ballast), CPUUnknown: s.CPUUnknown, Mode: mode, Instance: s.Instance,
		Interval: s.Settings.Ballast.BallastCycleInterval, Limits: s.Limits}
}

// together runs functions until one of them ends, which ends the others, with its error as the cause. What went wrong
// is returned, and if nothing did, that ctx has ended.
func together(ctx context.Context, runs ...func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	ended := make(chan error, len(runs))
	for _, run := range runs {
		go func() { ended <- run(ctx) }()
	}
	var errs []error
	for range runs {
		err := <-ended
		if ctx.Err() == nil && errors.Is(err, context.Canceled) { // nobody asked for a stop, so this is a failure
			err = errors.New(err.Error())
		}
		cancel(err) // the first one counts
		if !errors.Is(err, context.Canceled) {
			errs = append(errs, err)
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return ctx.Err()
}
