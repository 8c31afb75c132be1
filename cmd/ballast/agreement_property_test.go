package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/ops/whatif"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
)

// randomCluster has unequal brokers, uneven bundles and different fan-outs. Some hosts have other work.
func randomCluster(seed uint64, kind simulate.Kind) simulate.Config {
	r, c := rand.New(rand.NewPCG(seed, 30)), simulate.DemoCluster(seed)
	c.Kind, c.Brokers, c.Namespaces = kind, c.Brokers[:3+r.IntN(4)], c.Namespaces[:1]
	c.Namespaces[0].Bundles = nil
	for i := range c.Brokers {
		b := &c.Brokers[i]
		b.Cores, b.NICKbit = float64(int(4)<<r.IntN(3)), 1e6*float64(1+r.IntN(2))
		if r.IntN(3) == 0 {
			b.Background.CPU = 30 * b.Cores * r.Float64()
		}
		for range 3 + r.IntN(8) {
			t, fanOut := simulate.Messages(200+800*r.Float64(), 1000+2000*r.Float64()), float64(1+r.IntN(3))
			t.MsgOut, t.BytesOut = t.MsgOut*fanOut, t.BytesOut*fanOut
			c.Namespaces[0].Bundles = append(c.Namespaces[0].Bundles,
				simulate.Bundle{Traffic: t, NumTopics: 1 + r.IntN(8), Owner: b.ID})
		}
	}
	return c
}

// figures are what a command or a route says, by name.
type figures map[string]float64

// differences compares the figures that both have.
func (f figures) differences(source string, leader figures) (errs []error) {
	const tolerance = 0.02 // estimates are rounded
	for name, x := range f {
		if want, ok := leader[name]; !ok || math.Abs(x-want) > tolerance*max(1, want) {
			errs = append(errs, fmt.Errorf("%s: %s is %.3f, the leader has %.3f", source, name, x, want))
		}
	}
	return errs
}

func decoded[T any](t *testing.T, text string) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
	return v
}

func brokerFigures(rows []loadreport.Broker) figures {
	f := figures{}
	for _, b := range rows {
		if f[b.ID] = -1; b.Utilization != nil {
			f[b.ID], f[b.ID+" share"] = *b.Utilization, b.Share
		}
	}
	return f
}

func projectedFigures(p whatif.Projection) figures {
	f := figures{"growth": p.Now.IfEven, "recommended": -1}
	for _, b := range p.Before {
		f[b.ID] = b.Usage
	}
	if p.Recommended != nil {
		f["recommended"] = float64(p.Recommended.Brokers)
	}
	return f
}

// disagreements compares the API and the one-shot commands with the leader's status.
func disagreements(t *testing.T, v *visited, environment []string) error {
	get := func(method, path string) string {
		code, text := v.ask(method, path, map[string]string{})
		if code != http.StatusOK {
			t.Fatalf("%s %s: %d %s", method, path, code, text)
		}
		return text
	}
	command := func(args string) string {
		stdout, stderr, code := ballast(t, environment, strings.Fields(args+" -o json")...)
		if code == exitError {
			t.Fatalf("%s: %s%s", args, stdout, stderr)
		}
		t.Logf("%s: %s", args, stderr) // it names a broker that the command could not read
		return stdout
	}
	type verdict struct {
		Balance   status.Balance
		Imbalance float64
		Brokers   []loadreport.Broker
	}
	now, projected := decoded[status.Now](t, get("GET", "now")), decoded[whatif.Projection](t, get("POST", "plan"))
	if now.Room == nil || projected.Recommended == nil {
		return fmt.Errorf("the leader has no headroom or count: %s", now.Verdict)
	}
	want := figures{"imbalance": now.MaxMean, "growth": now.Room.Grow,
		"recommended": float64(projected.Recommended.Brokers)}
	for _, b := range now.Brokers {
		want[b.Name+now.Suffix], want[b.Name+now.Suffix+" share"] = b.Usage, b.Share
	}
	var errs []error
	for source, text := range map[string]string{"plan": command("plan"), "brokers": command("brokers"),
		"GET plan": get("GET", "plan")} {
		got := decoded[verdict](t, text)
		f := brokerFigures(got.Brokers)
		if f["imbalance"] = got.Imbalance; got.Balance != now.Balance {
			errs = append(errs, fmt.Errorf("%s: %s, the leader has %s", source, got.Balance, now.Balance))
		}
		errs = append(errs, f.differences(source, want)...)
	}
	listed := decoded[verdict](t, get("GET", "brokers"))
	errs = append(errs, brokerFigures(listed.Brokers).differences("GET brokers", want)...)
	errs = append(errs, projectedFigures(projected).differences("POST plan", want)...)
	grown := decoded[whatif.Projection](t, command("whatif --traffic x1.01"))
	for i, b := range grown.After {
		if growth := b.Usage / grown.Before[i].Usage; growth < 1 || growth > 1.0105 {
			t.Errorf("1%% more traffic multiplies the utilization of %s by %.4f", b.ID, growth)
		}
	}
	errs = append(errs, projectedFigures(decoded[whatif.Projection](t, command("whatif"))).differences("whatif", want)...)
	return errors.Join(errs...)
}

// Commands never hear an Extensible broker here, because the cluster's time stands still while they run.
func TestCommandsAPIAndLeaderAgreeOnRandomClusters(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		load, kind := [...]string{"reported", "estimated", "published"}[seed%3], simulate.Extensible
		if load == "reported" {
			kind = simulate.Modular
		}
		t.Run(fmt.Sprint(load, seed), func(t *testing.T) {
			t.Parallel()
			config := randomCluster(seed, kind)
			e, environment := embeddedCluster(t, config, simulate.EmbeddedOptions{SelfDriven: true})
			// Its brokers renew no report while its time stands still, so a report must not be a minute old already.
			if load == "reported" {
				if err := e.Advance(t.Context(), time.Minute); err != nil {
					t.Fatal(err)
				}
			}
			// The cluster's clock jumps for published load. A CPU reading across that would be many times too high.
			sampling := fmt.Sprint("ballastSurgeSampling=", load != "published")
			v := visit(t, environment, "--mode", "govern", "--take-over", "--review", "--set", sampling)
			if load == "published" {
				if err := e.Advance(t.Context(), 2*time.Minute); err != nil {
					t.Fatal(err)
				}
			}
			stored := func() bool {
				s, err := leader.ReadState(t.Context(), e.Log())
				return err == nil && s.Model != nil && len(s.Model.Brokers) == len(config.Brokers) &&
					s.Model.Brokers[config.Brokers[0].ID].Estimated == (load == "estimated")
			}
			for end := time.Now().Add(time.Minute); !stored(); time.Sleep(100 * time.Millisecond) {
				if time.Now().After(end) {
					t.Fatal("the leader has not stored its load model")
				}
			}
			if err := disagreements(t, v, environment); err != nil {
				t.Error(err)
			}
		})
	}
}
