package main

import (
	"bytes"
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/sim/wire"
	"github.com/ballast-lb/ballast/topics"
)

func TestCommandsEndByTheirDeadline(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e, _ := memoryCluster(t, withoutNames(simulate.DemoCluster(1)), simulate.EmbeddedOptions{SelfDriven: true})
		cluster := wire.Handler(e)
		var blocked atomic.Bool
		environ := serveInMemory(t, e, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(time.Millisecond) // a command that takes no time would meet any deadline
			if strings.HasSuffix(r.URL.Path, "/tenants") {
				blocked.Store(true)
				<-r.Context().Done()
				return
			}
			cluster.ServeHTTP(w, r)
		}))
		for command, want := range map[string]string{
			"doctor --watch 0s --timeout 1s":   "the remaining checks were cut short",
			"unload shop/orders --timeout 1ns": "raise --timeout",
			"log --follow --timeout 1s":        "does not apply with --follow",
		} {
			if stdout, stderr, code := ballast(t, environ, strings.Fields(command)...); code != exitError ||
				!strings.Contains(strings.Join(strings.Fields(stdout+stderr), " "), want) {
				t.Errorf("%s: exit code %d, want %q: %s%s", command, code, want, stdout, stderr)
			}
		}
		if !blocked.Load() {
			t.Error("no command reached the request that hangs")
		}
	})
}

func TestEveryBoundedCommandHasATimeout(t *testing.T) {
	root := newRoot(&app{})
	for _, name := range boundedCommands {
		if cmd, _, err := root.Find(strings.Fields(name)); err != nil || cmd.Flags().Lookup("timeout") == nil {
			t.Errorf("%s has no --timeout: %v", name, err)
		}
	}
}

// freezing is a cluster that stops answering at the first admin request or new publisher whose name contains a text.
type freezing struct {
	*incident
	at     string
	frozen atomic.Bool
}

func (f *freezing) answer(ctx context.Context, name string) error {
	if name != "" && strings.Contains(name, f.at) && !f.frozen.Load() {
		time.Sleep(time.Millisecond) // earlier answers arrive
		f.frozen.Store(true)
	}
	if f.frozen.Load() {
		return cluster.SystemClock{}.Sleep(ctx, frozen)
	}
	return nil
}

func (f *freezing) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := f.answer(r.Context(), r.URL.Path); err != nil {
		return nil, err
	}
	return f.incident.RoundTrip(r)
}

func (f *freezing) Publisher(ctx context.Context, topic string, o topics.PublishOptions) (topics.Publisher, error) {
	if err := f.answer(ctx, "publish "+topic); err != nil {
		return nil, err
	}
	pub, err := f.incident.Publisher(ctx, topic, o)
	return freezingPublisher{pub, f}, err
}

func (f *freezing) Subscribe(ctx context.Context, topic string,
	o topics.SubscribeOptions) (topics.Subscription, error) {
	if err := f.answer(ctx, "subscribe "+topic); err != nil {
		return nil, err
	}
	return f.incident.Subscribe(ctx, topic, o)
}

type freezingPublisher struct {
	topics.Publisher
	cluster *freezing
}

func (p freezingPublisher) Publish(ctx context.Context, key string, payload []byte) (topics.MessageID, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // as a real one's send timeout
	defer cancel()
	if err := p.cluster.answer(ctx, ""); err != nil {
		return topics.MessageID{}, err
	}
	return p.Publisher.Publish(ctx, key, payload)
}

func TestActingCommandsEndWhenPulsarStopsAnswering(t *testing.T) {
	t.Parallel()
	const execute, gaveUp = " --execute --timeout 20s", "did not answer in time"
	for _, c := range []struct{ command, at, want string }{
		{"unload shop/orders" + execute, "/unload", "operations finished"},
		{"unload shop/orders" + execute, "subscribe " + topics.Decisions, gaveUp},
		{"unload shop/orders" + execute, "publish " + topics.Leader, ""},
		{"move BUNDLE --to OTHER" + execute, "/unload", "0 of 1 operation finished"},
		{"split BUNDLE" + execute, "/split", "0 of 1 operation finished"},
		{"drain OWNER" + execute, "/unload", "is not empty"},
		{"place shop/orders" + execute, "subscribe ", gaveUp},
		{"manager switch simple --wait 1s" + execute, "publish " + topics.Leader, gaveUp},
		{"rollout restart OWNER --restart-with :{host} --limit 1m" + execute, "subscribe ", ""},
		{"release", "subscribe " + topics.Takeover, gaveUp},
		{"expect-brokers 3", "subscribe ", "timed out"},
		{"undrain OWNER", "subscribe ", ""},
		{"pause", "/stats", "moves may continue"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &freezing{incident: newIncident(t, simulate.Modular), at: c.at}
			bundles, owner := orderBundles(t, f.cluster)
			other := f.brokers[0]
			if other == owner {
				other = f.brokers[1]
			}
			var out bytes.Buffer
			a := &app{stdout: &out, stderr: &out, environ: []string{"BALLAST_SERVICE_URL=simulated://" + other},
				embedded: func(string) (http.RoundTripper, topics.Log) { return f, f }}
			ctx, cancel := context.WithTimeout(t.Context(), 6*time.Minute)
			defer cancel()
			line := strings.NewReplacer("BUNDLE", bundles[0], "OWNER", owner, "OTHER", other).Replace(c.command)
			code := a.execute(ctx, strings.Fields(line))
			_, failure, _ := strings.Cut("\n"+out.String(), "\nerror: ")
			if code != exitError || ctx.Err() != nil || !f.frozen.Load() || failure == "" || !strings.Contains(failure, c.want) {
				t.Errorf("%s, frozen at %q: %v; exit code %d, want %q in time:\n%s", line, c.at, f.frozen.Load(), code, c.want,
					&out)
			}
			time.Sleep(time.Minute) // until abandoned requests have ended
		})
	}
}

// An operation that takes far longer than its --timeout goes on, because the leader keeps writing the decision log.
func TestProgressExtendsTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, began := newDemoRig(t, 1), time.Now()
		out := r.command("unload", "shop/orders", "--execute", "--timeout", "10s", "--set", "ballastMaxTopicsPerSecond=2")
		if took := time.Since(began); took < 20*time.Second || strings.Contains(out, "error:") {
			t.Errorf("after %v:\n%s", took, out)
		}
	})
}
