package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/sim/wire"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
	"github.com/ballast-lb/ballast/internal/util/units"
)

type demoOptions struct {
	seed   uint64
	listen string
	stay   bool
	look   time.Duration // how long nothing moves, so that people see an uneven cluster first; 0 = it begins at once
	glance time.Duration // how long when somebody has opened the page
}

func newDemo(a *app) *cobra.Command {
	var o demoOptions
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Balance a simulated cluster; needs no Pulsar",
		Long: `Starts an imbalanced simulated cluster of six brokers and 120 client bundles, and balances it as
"ballast run" balances a real one. Open the printed URL to watch the dashboard and inject faults. To use other
commands (plan, explain, log, drain, pause) from a second terminal, export the printed variable.

In a terminal, balancing starts when you open the dashboard or after 30s, and the demo runs until Ctrl-C. Otherwise
it starts immediately and exits when the cluster is balanced.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("stay") {
				o.stay = isTerminal(a.stdout)
			}
			if o.stay && isTerminal(a.stdout) {
				o.look, o.glance = 30*time.Second, 8*time.Second
			}
			return a.demo(cmd.Context(), o)
		},
	}
	cmd.Flags().Uint64Var(&o.seed, "seed", 1, "random seed of the simulated load")
	cmd.Flags().StringVar(&o.listen, "listen", "127.0.0.1:8484",
		"dashboard address; a free port is chosen if this one is in use")
	cmd.Flags().BoolVar(&o.stay, "stay", false, "keep running until Ctrl-C (the default in a terminal)")
	a.addRecordFlags(cmd)
	return cmd
}

// alias is the line that makes "ballast" this program in another terminal, where it is not installed.
func alias() string {
	self, err := os.Executable()
	if _, missing := exec.LookPath("ballast"); err != nil || missing == nil {
		return ""
	}
	return fmt.Sprintf("%29salias ballast='%s'\n", "", self)
}

func isTerminal(w io.Writer) bool {
	file, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// demo is an embedded cluster that this process serves and governs.
type demo struct {
	cluster *simulate.Embedded
	pages   door // takes visitors from the first moment; they are served when all has begun
	options demoOptions
	out     io.Writer
	stuck   int // how many topics were made stuck
}

// demoCluster is where other commands meet the cluster, unless somebody else has that address.
const demoCluster = "127.0.0.1:8485"

const demoName = "ballast demo"

// demoPast is how long the cluster has run when the demonstration begins: brokers know their rates after two minutes.
const demoPast = 3 * time.Minute

// door is a listener that says when the first visitor has come.
type door struct {
	net.Listener
	visited chan struct{} // holds one when somebody has
}

// Accept implements net.Listener.
func (d door) Accept() (net.Conn, error) {
	c, err := d.Listener.Accept()
	if err == nil {
		select {
		case d.visited <- struct{}{}:
		default:
		}
	}
	return c, err
}

// demoLinkKbit is a link on which the busiest broker starts out just above the overload threshold.
const demoLinkKbit = 520_000

// demoMachine is limited by its link. CPU readings are averaged over 25s, so they would lag behind the demo's
// statistics, and a surging bundle would seem to be cheap.
func demoMachine(id string) simulate.Broker {
	return simulate.Broker{ID: id, Cores: 8, HeapMiB: 2048, DirectMiB: 4096, NICKbit: demoLinkKbit}
}

// startDemoCluster returns the cluster of the demo, after it has run for demoPast.
func startDemoCluster(ctx context.Context, seed uint64) (*simulate.Embedded, error) {
	config := simulate.DemoCluster(seed)
	config.Start, config.Version = time.Now().Add(-demoPast).UnixMilli(), simulate.ScalableVersion
	config.Queues = &simulate.Queues{LinkDelay: 150 * time.Millisecond}
	config.Settings.LoadBalancerOverrideBrokerNicSpeedGbps = demoLinkKbit / 1e6 // also on a slowed link
	for i, b := range config.Brokers {
		config.Brokers[i] = demoMachine(b.ID)
	}
	// Nobody wants to wait a minute until figures follow what was done.
	config.Timing = simulate.DefaultTiming
	config.Timing.Boot = 3 * time.Second
	config.Timing.Measure, config.Settings.StatsUpdateFrequencyInSecs = 5*time.Second, 5
	config.Settings.LoadBalancerLoadSheddingStrategy =
		"org.apache.pulsar.broker.loadbalance.extensions.scheduler.TransferShedder" // the default is for Modular brokers
	cl, err := simulate.New(config)
	if err != nil {
		return nil, err
	}
	e, err := simulate.NewEmbedded(ctx, cl, simulate.EmbeddedOptions{})
	if err != nil {
		return nil, err
	}
	if err := e.Advance(ctx, demoPast); err != nil {
		return nil, errors.Join(err, e.Close())
	}
	return e, nil
}

func (a *app) demo(ctx context.Context, o demoOptions) (err error) {
	e, err := startDemoCluster(ctx, o.seed)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, e.Close()) }()
	d := &demo{cluster: e, options: o, out: a.stdout}
	d.pages.visited = make(chan struct{}, 1)
	if d.pages.Listener, err = listenNear(o.listen); err != nil {
		return fmt.Errorf("--listen is %q: %w", o.listen, err)
	}
	defer d.pages.Close()
	cluster, err := listenNear(demoCluster)
	if err != nil {
		return err
	}
	end := connect.Background(ctx, d.drive,
		func(ctx context.Context) error { return serve(ctx, cluster, wire.Handler(e)) })
	defer func() { err = errors.Join(err, end()) }()
	fmt.Fprintf(a.stdout, `Simulated cluster: %d brokers, %d client bundles and the system bundles; no Pulsar needed.

Watch it in a browser:       http://%s
Then, in another terminal:   export BALLAST_SERVICE_URL=simulated://%s
%s                             ballast plan      (or log, explain, brokers, drain, pause)

`, simulate.DemoBrokers, simulate.DemoBundles, d.pages.Addr(), cluster.Addr(), alias())
	if o.look > 0 {
		fmt.Fprintf(a.stdout, "The cluster is imbalanced. Balancing starts %v after you open the dashboard, or in %v.\n\n",
			o.glance, o.look)
		pause := engine.NewCommand(engine.CommandPause, demoName, time.Now(), 0)
		pause.Reason, pause.For = "showing the initial imbalance; balancing starts in a few seconds", o.look.Milliseconds()
		if err := leader.Post(ctx, e.Log(), pause); err != nil {
			return err
		}
	}
	return a.governDemo(ctx, d, cluster.Addr().String())
}

// governDemo balances the demo's cluster, which is served at an address (host:port).
func (a *app) governDemo(ctx context.Context, d *demo, address string) error {
	for key, value := range map[string]string{"serviceUrl": "simulated://" + address,
		"ballastMode": "govern", "ballastTakeOver": "true", "ballastHttpTrustLocal": "true",
		"ballastHttpListenAddress": d.pages.Addr().String(), "ballastCycleInterval": "5s", "ballastLogLevel": "error"} {
		a.named = append(a.named, settings.Entry{Key: key, Text: value, Where: demoName})
	}
	a.stage = d
	return a.run(ctx)
}

// listenNear listens at an address, or at another port where somebody else has that one.
func listenNear(address string) (net.Listener, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, errors.New("it must be host:port")
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return net.Listen("tcp", net.JoinHostPort(host, "0"))
	}
	return listener, nil
}

// drive lets the cluster's time pass as ours does.
func (d *demo) drive(ctx context.Context) error {
	for (cluster.SystemClock{}).Sleep(ctx, 20*time.Millisecond) == nil {
		if err := d.cluster.Advance(ctx, time.Since(d.cluster.Now())); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// follow tells what is done, and in the end how even the cluster has become.
func (d *demo) follow(ctx context.Context, h *dashboard.Hub) error {
	var first, told status.Now
	var moving status.Now     // the last cycle that found moves planned, in flight or just ended
	var seen <-chan time.Time // ends the look at the uneven cluster
	for {
		now, changed := h.Latest()
		if first.Cycle == 0 {
			first = now
		}
		if now.Cycle != told.Cycle {
			if m := now.Moved; m.Bundles > told.Moved.Bundles {
				moving = now
				fmt.Fprintln(d.out, m)
			}
			told = now
		}
		if len(now.Plan) > 0 {
			moving = now
		}
		if told.Moved.Bundles > 0 && settled(&moving, &now) {
			d.summary(&first, &now)
			if !d.options.stay {
				return nil // the demo has shown what it can
			}
			fmt.Fprintln(d.out, "\nRunning until Ctrl-C. Use the dashboard's buttons to inject faults.")
			<-ctx.Done()
			return ctx.Err()
		}
		var visited <-chan struct{}
		paused := now.Pause != nil && now.Pause.By == demoName
		if paused && seen == nil {
			visited = d.pages.visited
		}
		select {
		case <-changed:
		case <-visited:
			seen = time.After(d.options.glance)
		case <-seen:
			if !paused {
				continue // somebody was quicker
			}
			resume := engine.NewCommand(engine.CommandResume, demoName, time.Now(), 0)
			if err := leader.Post(ctx, d.cluster.Log(), resume); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// settled reports whether no more moves are expected. It counts both cycles and time, because cycles come faster while
// a probe is slow, and more slowly on a busy host.
func settled(moving, now *status.Now) bool {
	cycles := int64(2)
	if now.Balance != status.Balanced {
		cycles = 12
	}
	return now.Cycle-moving.Cycle >= cycles && now.At-moving.At > cycles*now.Interval-now.Interval/2
}

// summary says how even the cluster was and is.
func (d *demo) summary(before, after *status.Now) {
	fmt.Fprintf(d.out, "\n%-16s %-34s after\n", "", "before")
	for _, was := range before.Brokers {
		is := was
		if at := slices.IndexFunc(after.Brokers, func(b status.Broker) bool { return b.Name == was.Name }); at >= 0 {
			is = after.Brokers[at]
		}
		fmt.Fprintf(d.out, "%-16s %s %s\n", was.Name, bar(was.Load), strings.TrimRight(bar(is.Load), " "))
	}
	fmt.Fprintf(d.out,
		"\nThe busiest broker went from %sx to %.2fx its fair share.\n", units.Digits(before.MaxMean),
		after.MaxMean)
}

// bar is a load in bytes/s as a bar of 24 characters at most and its figure.
func bar(load float64) string {
	const perMark = 3e6
	n := min(24, int(load/perMark+0.5))
	return fmt.Sprintf("%3.0f MB/s %-24s", load/1e6, strings.Repeat("#", n))
}
