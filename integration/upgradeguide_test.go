//go:build integration

package integration

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/internal/control/leader"
)

// An operator follows Pulsar's guide to rolling upgrades beside a leader and a standby. Disabling shedding changes
// nothing. The manual's procedure then replaces all brokers, and moves each bundle once. Enabling shedding at the end
// makes both instances exit with an error, so Pulsar alone balances until `ballast release` allows a new take-over.
func TestPulsarsUpgradeGuide(t *testing.T) {
	full(t)
	for _, o := range []harness.Options{evenModular(), evenExtensible()} {
		t.Run(o.Manager.String(), func(t *testing.T) {
			o.Brokers = 2
			r := startPoolRig(t, o)
			instances := []*program{r.instance(t, "took over"), r.instance(t, "standing by")}
			r.setSwitches(t, "false")
			for _, step := range poolProcedure(t) {
				r.follow(t, step)
			}
			r.requireLeader(t)
			harness.Figure(t, "topics moved, until the old brokers had stopped", r.owners.Moves())
			requireNoLoss(t, r.load)

			r.setSwitches(t, "true")
			enabled := time.Now()
			for _, p := range instances {
				if code := p.wait(t); code != 1 || !strings.Contains(string(p.logFrom(0)), "an operator enabled it") {
					t.Errorf("an instance exited with %d, want 1 and the reason", code)
				}
			}
			harness.Figure(t, "both instances had exited after, s", seconds(time.Since(enabled)))
			r.requireShedding(t, "true")
			r.ballast(t, "release")
			r.instance(t, "took over")
			r.requireShedding(t, "false")
		})
	}
}

// poolProcedure returns the lines of the manual's procedure.
func poolProcedure(t *testing.T) []string {
	page, err := os.ReadFile("../docs/maintenance.md")
	block := regexp.MustCompile(`(?s)## Replace all brokers\n.*?\n\n    (.*?)\n\n`).FindSubmatch(page)
	if block == nil {
		t.Fatalf("the manual has no procedure to replace all brokers: %v", err)
	}
	return strings.Split(string(block[1]), "\n    ")
}

// poolRig is a cluster under load, which clients and Ballast reach at addresses that outlast its brokers.
type poolRig struct {
	c       *harness.Cluster
	flags   []string                   // with those addresses
	brokers map[string]*harness.Broker // by their names in the manual
	layout  traffic.Layout
	load    *traffic.Run
	owners  traffic.Owners
}

func startPoolRig(t *testing.T, o harness.Options) *poolRig {
	c := pool.Fresh(t, o)
	service := "pulsar://" + frontOf(t, c, 6650)
	r := &poolRig{c: c, brokers: map[string]*harness.Broker{"old-1": c.Brokers()[0], "old-2": c.Brokers()[1]},
		flags: []string{"--admin-service-url", "http://" + frontOf(t, c, 8080), "--service-url", service}}
	ns := c.CreateNamespace(t, 16)
	c.Place(t, ns, c.Brokers()...)
	r.layout = traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, ns), TopicsPerBundle: 1, Rate: evenRate / 4})
	r.load = traffic.Start(t, service, r.layout, traffic.Options{Size: evenSize, Log: r.owners.Log()})
	r.load.AwaitFlow(t)
	r.load.AwaitCalm(t)
	return r
}

func (r *poolRig) instance(t *testing.T, says string) *program {
	p := launch(t, nil, slices.Concat([]string{"run", "--mode", "govern", "--take-over"}, r.flags,
		settings("ballastHttpListenAddress="))...)
	keepLogOf(t, p)
	p.says(t, says, 2*time.Minute)
	return p
}

func (r *poolRig) ballast(t *testing.T, args ...string) {
	t.Helper()
	succeeds(t, slices.Concat(args, r.flags)...)
}

// setSwitches sets the two values that Pulsar's guide changes.
func (r *poolRig) setSwitches(t *testing.T, value string) {
	r.c.SetDynamic(t, sheddingEnabled, value)
	r.c.SetDynamic(t, "loadBalancerAutoBundleSplitEnabled", value)
}

// follow executes a line of the manual. Its comments say which brokers to start or stop.
func (r *poolRig) follow(t *testing.T, line string) {
	t.Log(time.Now().Format(time.TimeOnly), line)
	brokerName := regexp.MustCompile(`(old|new)-\d`)
	switch {
	case strings.HasPrefix(line, "# Start "):
		for _, name := range brokerName.FindAllString(line, -1) {
			r.brokers[name] = r.c.AddBroker(t, nil)
		}
	case strings.HasPrefix(line, "# Stop "):
		last, followers := pulsarRoles(t, r.c)
		for _, b := range append(followers, last) {
			named := func(name string) bool { return r.brokers[name] == b }
			if slices.ContainsFunc(brokerName.FindAllString(line, -1), named) {
				b.Stop(t)
				b.AwaitGone(t)
			}
		}
	case strings.HasPrefix(line, "ballast "):
		if line == "ballast resume" { // from here on, bundles can move for balance
			r.requireOneMoveEach(t)
		}
		line = brokerName.ReplaceAllStringFunc(line, func(name string) string { return r.brokers[name].ID })
		r.ballast(t, strings.Fields(line)[1:]...)
	default:
		t.Fatalf("the manual has a step that this test cannot follow: %s", line)
	}
}

// requireOneMoveEach counts the producers' changes of broker. Each bundle has one topic, and began on an old broker.
func (r *poolRig) requireOneMoveEach(t *testing.T) {
	harness.Eventually(t, time.Minute, "all producers are on new brokers", func(context.Context) error {
		for _, topic := range r.layout {
			if at := r.owners.Of(topic.Name); at != r.brokers["new-1"].IP && at != r.brokers["new-2"].IP {
				return fmt.Errorf("that of %s is on %v", topic.Name, at)
			}
		}
		return nil
	})
	harness.Require(t, "moves", r.owners.Moves(), fmt.Sprint("one for each of ", len(r.layout), " bundles"),
		r.owners.Moves() == len(r.layout))
}

// requireLeader waits until the new brokers pass the gate without a count, and a leader has ended the old ones' drains.
func (r *poolRig) requireLeader(t *testing.T) {
	r.ballast(t, "restart-gate", "--wait", "5m")
	for _, b := range []*harness.Broker{r.brokers["old-1"], r.brokers["old-2"]} {
		b.Remove(t) // so that the test's own client does not dial it
	}
	log := connect(t, r.c)
	harness.Eventually(t, 3*time.Minute, "the leader has no pause or drain", func(ctx context.Context) error {
		s, err := leader.ReadState(ctx, log)
		if err == nil && (s.Pause != nil || len(s.Drains) > 0) {
			err = fmt.Errorf("it has the pause %+v and the drains %+v", s.Pause, s.Drains)
		}
		return err
	})
	r.requireShedding(t, "false")
}

// requireShedding waits until every running broker has a value.
func (r *poolRig) requireShedding(t *testing.T, want string) {
	t.Helper()
	for _, b := range r.c.Live() {
		harness.Eventually(t, 30*time.Second, b.Name+" has "+sheddingEnabled+"="+want, func(ctx context.Context) error {
			var conf map[string]string
			err := b.Get(ctx, "/admin/v2/brokers/configuration/runtime", &conf)
			if err == nil && conf[sheddingEnabled] != want {
				err = fmt.Errorf("it has %q", conf[sheddingEnabled])
			}
			return err
		})
	}
}
