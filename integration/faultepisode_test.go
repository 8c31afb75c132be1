//go:build integration

package integration

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/schedule"
	"github.com/ballast-lb/ballast/integration/traffic"
)

// episode injects a fault and its stress, and returns when both have ended and the brokers are healthy.
func (r *faultRig) episode(t *testing.T, e schedule.Episode) {
	victim, stressed := r.roles(e)
	inject := r.fault(t, e, victim)
	begun := time.Now()
	at := func(d time.Duration) { time.Sleep(time.Until(begun.Add(d))) }
	var endFault, endStress func()
	if e.FaultAt < e.StressAt {
		endFault = inject()
		at(e.StressAt)
		endStress = r.stress(t, e, stressed)
	} else {
		endStress = r.stress(t, e, stressed)
		at(e.FaultAt)
		endFault = inject()
	}
	at(e.FaultEnd)
	endFault()
	r.c.AwaitHealthy(t)
	time.Sleep(e.Tail)
	endStress()
	if r.ballast && e.Fault == schedule.SlowLoads {
		r.checkSlowLoads(t, begun)
	}
}

// roles returns the broker that the fault hits and the broker under stress. The busiest broker replaces one that an
// earlier episode has left nearly empty.
func (r *faultRig) roles(e schedule.Episode) (victim, stressed *harness.Broker) {
	busiest := func(brokers []*harness.Broker) *harness.Broker {
		return slices.MaxFunc(brokers, func(a, b *harness.Broker) int { return len(r.topicsOn(a)) - len(r.topicsOn(b)) })
	}
	if victim = r.c.Brokers()[e.Broker]; len(r.topicsOn(victim)) < len(r.layout)/4 {
		victim = busiest(r.c.Brokers())
	}
	if e.Fault != schedule.BrokerKill {
		return victim, victim
	}
	return victim, busiest(slices.DeleteFunc(r.c.Brokers(), func(b *harness.Broker) bool { return b == victim }))
}

// fault prepares a fault. The returned function injects it, and starts the checks that run while it lasts.
func (r *faultRig) fault(t *testing.T, e schedule.Episode, victim *harness.Broker) (inject func() (end func())) {
	leader := -1
	if r.ballast && e.Fault == schedule.LeaderKill {
		harness.Eventually(t, 2*time.Minute, "an instance leads", func(context.Context) error {
			lead := leads(decisions(t, r.c, time.Time{}))
			if leader = slices.IndexFunc(r.instances, func(p *program) bool { return p.leads(lead) }); leader < 0 {
				return fmt.Errorf("the last leader is %q", lead.Instance)
			}
			return nil
		})
	}
	return func() func() {
		undo, check := func() {}, func(context.Context) {}
		switch e.Fault {
		case schedule.FrozenBookie:
			undo = r.c.FreezeBookie(t)
		case schedule.ReadOnlyBookie:
			undo = r.c.ReadOnlyBookie(t)
		case schedule.FrozenZooKeeper:
			undo = r.c.FreezeZooKeeper(t)
		case schedule.SlowLoads:
			undo = r.c.SlowLoads(t, r.ns, e.LoadTime)
		case schedule.StarvedBroker:
			undo = victim.Starve(t, starvedCores)
			check = func(ctx context.Context) { r.watchRelief(ctx, t, victim) }
		case schedule.BrokerKill:
			victim.Kill(t)
			undo = func() {
				victim.Start(t)
				limitLink(t, victim) // it has a new interface
			}
		case schedule.LeaderKill:
			if leader >= 0 {
				r.instances[leader].signal(t, syscall.SIGKILL)
				undo = func() { r.instances[leader] = r.startInstance(t) }
			}
		}
		if e.Fault.Outage() || e.Fault == schedule.BrokerKill {
			check = func(ctx context.Context) { r.requireClosedGate(ctx, t, e.Fault) }
		}
		if !r.ballast {
			return undo
		}
		stop := background(t, check)
		return func() {
			stop()
			undo()
		}
	}
}

// stress starts a surge on a broker or a drain of it.
func (r *faultRig) stress(t *testing.T, e schedule.Episode, b *harness.Broker) (end func()) {
	switch {
	case e.Stress == schedule.Surge:
		surging, rates := r.topicsOn(b), make([]float64, len(r.layout))
		for i, topic := range r.layout {
			if rates[i] = topic.Rate; slices.Contains(surging, topic) {
				rates[i] = surgeLevel * fullRate / float64(len(surging))
			}
		}
		r.load.SetRates(rates)
		return func() { r.load.SetLoad(1) }
	case !r.ballast:
		return background(t, func(ctx context.Context) { r.unloadAll(ctx, b) })
	}
	stop := background(t, func(ctx context.Context) { r.drain(ctx, t, e.Fault, b) })
	return func() {
		stop()
		harness.Eventually(t, 3*time.Minute, "the drain ends", func(ctx context.Context) error {
			if out, code := r.operate(ctx, "undrain", b.ID); code != 0 && !strings.Contains(out, "is not drained") {
				return fmt.Errorf("undrain exited with %d: %s", code, out)
			}
			return nil
		})
	}
}

// unloadAll is a drain without Ballast: a script that unloads the broker's bundles to the other brokers in turn, and
// retries those that fail.
func (r *faultRig) unloadAll(ctx context.Context, b *harness.Broker) {
	var bundles []string
	for _, topic := range r.topicsOn(b) {
		bundles = append(bundles, topic.Bundle)
	}
	for turn, bundles := 0, slices.Compact(bundles); len(bundles) > 0 && sleepFor(ctx, time.Second); turn++ {
		others := slices.DeleteFunc(r.c.Live(), func(x *harness.Broker) bool { return x == b })
		owner, err := r.c.Owner(ctx, bundles[0])
		if err == nil && owner != b.ID {
			bundles = bundles[1:]
		} else if err == nil {
			_ = r.c.Unload(ctx, bundles[0], others[(turn/2)%len(others)]) // the next turn checks the owner
		}
	}
}

// operate runs a command of Ballast. The exit code is -1 if it did not finish before ctx ended.
func (r *faultRig) operate(ctx context.Context, args ...string) (output string, code int) {
	path, err := binary()
	if err != nil {
		return err.Error(), -1
	}
	cmd := exec.CommandContext(ctx, path, append(args, everywhere(r.c)...)...)
	cmd.Env = environment()
	out, _ := cmd.CombinedOutput() // the exit code tells
	return tail(string(out)), cmd.ProcessState.ExitCode()
}

// requireOpenGate fails unless the gate opens on the healthy cluster: a gate that is always closed is never wrong.
func (r *faultRig) requireOpenGate(t *testing.T) {
	t.Helper()
	// With --overload the answer does not depend on how busy the host is.
	out, code := r.operate(t.Context(), "restart-gate", "--brokers", fmt.Sprint(faultBrokers), "--overload",
		"--wait", "3m")
	if code != 0 {
		t.Errorf("on a healthy cluster, restart-gate exited with %d: %s", code, out)
	}
}

// requireClosedGate asks the gate until ctx ends, which must be before the fault does. No answer may be "safe".
func (r *faultRig) requireClosedGate(ctx context.Context, t *testing.T, fault schedule.Fault) {
	begun, answers, slowest := time.Now(), 0, time.Duration(0)
	for sleepFor(ctx, 3*time.Second) {
		asked := time.Now()
		out, code := r.operate(ctx, "restart-gate", "--brokers", fmt.Sprint(faultBrokers), "--overload")
		if slowest = max(slowest, time.Since(asked)); code >= 0 {
			answers++
		}
		if code == 0 {
			t.Errorf("%s: asked after %v, restart-gate was wrong: %s", fault, asked.Sub(begun).Round(time.Second), out)
		}
	}
	if answers == 0 {
		t.Errorf("%s: restart-gate never answered", fault)
	}
	harness.Target(t, fmt.Sprintf("%s: slowest of %d gate answers, s", fault, answers), int(slowest.Seconds()),
		"at most 30", slowest <= 30*time.Second)
}

// drain runs `ballast drain` until it reports the broker empty, as an operator would, and then checks that answer.
func (r *faultRig) drain(ctx context.Context, t *testing.T, fault schedule.Fault, b *harness.Broker) {
	begun := time.Now()
	for {
		out, code := r.operate(ctx, "drain", b.ID, "--execute")
		if code == 0 {
			harness.Figure(t, fmt.Sprintf("%s: drained after, s", fault), int(time.Since(begun).Seconds()))
			r.requireEmpty(t, b, out)
			return
		}
		if t.Logf("%s: drain exited with %d: %s", fault, code, out); !sleepFor(ctx, 5*time.Second) {
			harness.Figure(t, fmt.Sprintf("%s: drained after, s", fault), "not within the episode")
			return
		}
	}
}

// requireEmpty fails if a broker that was just called empty serves a topic. Pulsar can assign it a bundle at any time,
// so topics whose producers have only just connected do not count.
func (r *faultRig) requireEmpty(t *testing.T, b *harness.Broker, said string) {
	const recent = 10 * time.Second
	verdict := time.Now()
	stayed := func(topic traffic.Topic) bool {
		return r.owners.Of(topic.Name) == b.IP && verdict.Sub(r.owners.Since(topic.Name)) > recent
	}
	suspects := slices.DeleteFunc(slices.Clone(r.layout), func(topic traffic.Topic) bool { return !stayed(topic) })
	if len(suspects) == 0 {
		return
	}
	serves, err := traffic.Serves(t.Context(), b.AdminURL(), r.ns)
	if err != nil {
		t.Errorf("%s was called empty, but %d producers have not left, and it does not answer: %v", b.Name, len(suspects),
			err)
	}
	for _, topic := range suspects {
		if serves[topic.Name] && stayed(topic) {
			t.Errorf("%s was called empty, but still serves %s: %s", b.Name, topic.Name, said)
			return
		}
	}
}

// watchRelief fails unless a starved broker sheds a topic, or Pulsar's shedder is enabled again. It records how soon.
func (r *faultRig) watchRelief(ctx context.Context, t *testing.T, starved *harness.Broker) {
	const name, target = "starved broker: relief", "within 2m"
	begun, before := time.Now(), len(r.topicsOn(starved))
	other := r.c.Brokers()[(slices.Index(r.c.Brokers(), starved)+1)%faultBrokers]
	for sleepFor(ctx, time.Second) {
		var conf map[string]string
		how := ""
		if len(r.topicsOn(starved)) < before {
			how = "it shed topics"
		} else if other.Get(ctx, "/admin/v2/brokers/configuration/runtime", &conf) == nil && conf[sheddingEnabled] == "true" {
			how = "shedding was handed back"
		}
		if took := time.Since(begun).Round(time.Second); how != "" {
			harness.Target(t, name, fmt.Sprint(how, " after ", took), target, took <= 2*time.Minute)
			return
		}
	}
	harness.Require(t, name, "none", target, false)
}

// checkSlowLoads fails if Ballast took a broker that was still loading a bundle for one that does not serve it. It also
// records how many brokers each topic was loaded on, from their logs.
func (r *faultRig) checkSlowLoads(t *testing.T, since time.Time) {
	t.Helper()
	_, all := outcomes(decisions(t, r.c, since))
	for _, o := range all {
		if strings.HasPrefix(o.Decision.Bundle, r.ns+"/") && (o.Unserved || o.Faulty != "") {
			t.Errorf("%s was still loading on %s, but its move ended as %s: %s", o.Decision.Bundle, cmp.Or(o.Faulty, o.Owner),
				o.Result, o.Why)
		}
	}
	loads, most := r.c.SlowlyLoaded(t.Context()), 0
	for _, brokers := range loads {
		most = max(most, brokers)
	}
	harness.Target(t, fmt.Sprintf("slow topic loads: most moves among %d moved topics", len(loads)), most, "exactly 1",
		most == 1)
}
