package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// demoStep is a button of the demo, or a change of the leader, and the seconds until the next step.
type demoStep struct {
	button string
	gap    int
}

const (
	stepHot         = "Make a bundle hot"
	stepUnreachable = "Add an unreachable broker"
	stepRepair      = "Repair the network"
	stepRestart     = "Start it again"
	stepDouble      = "Double the traffic of shop/orders"
	stepFailover    = "failover"
)

var stepLink, stepKill = "Fill the link of " + demoCongested, "Kill " + demoVictim

// randomSteps presses some buttons in any order, always with one that gives the cluster an empty broker.
func randomSteps(seed uint64) (steps []demoStep) {
	r := rand.New(rand.NewPCG(seed, 0))
	buttons := []string{stepHot, stepHot, stepLink, stepRepair, stepKill, stepDouble, stepFailover, "Schedule messages"}
	r.Shuffle(len(buttons), func(i, j int) { buttons[i], buttons[j] = buttons[j], buttons[i] })
	buttons = slices.Insert(buttons[:3], r.IntN(4), stepUnreachable)
	if at := slices.Index(buttons, stepKill); at >= 0 {
		buttons = slices.Insert(buttons, at+1+r.IntN(len(buttons)-at), stepRestart)
	}
	for _, button := range buttons {
		steps = append(steps, demoStep{button, []int{1, 4, 8, 15, 35, 65}[r.IntN(6)]})
	}
	return steps
}

// TestDemoPlansAreSafeAtEveryStep judges every move by the simulator's truth. BALLAST_FULL=1 tries more orders.
func TestDemoPlansAreSafeAtEveryStep(t *testing.T) {
	t.Parallel()
	orders := map[string][]demoStep{
		"hot bundle":      {{stepHot, 35}, {stepUnreachable, 0}},
		"still hot":       {{stepHot, 4}, {stepUnreachable, 0}},
		"full link":       {{stepHot, 20}, {stepLink, 70}, {stepUnreachable, 0}},
		"hot in a canary": {{stepUnreachable, 8}, {stepHot, 0}},
		"failover":        {{stepHot, 35}, {stepUnreachable, 12}, {stepFailover, 0}},
		"restart":         {{stepKill, 35}, {stepHot, 35}, {stepRestart, 0}},
		"crash":           {{stepUnreachable, 1}, {stepKill, 0}},
		"hot after crash": {{stepUnreachable, 1}, {stepKill, 4}, {stepHot, 1}, {stepRestart, 0}},
		"stranded orphan": {{stepHot, 65}, {stepUnreachable, 15}, {stepFailover, 4}, {stepKill, 35}},
		"stranded canary": {{stepUnreachable, 15}, {stepKill, 1}, {stepFailover, 35}},
	}
	seeds := uint64(6)
	if os.Getenv("BALLAST_FULL") != "" {
		seeds = 200
	}
	for seed := range seeds {
		orders[fmt.Sprint("seed=", seed)] = randomSteps(seed)
	}
	for name, steps := range orders {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { playSteps(newDemoRig(t, 1), steps) })
		})
	}
}

func playSteps(r *demoRig, steps []demoStep) {
	d, audit := r.launch(), &moveAudit{T: r.T, proven: map[string]bool{}, servedAt: map[string]time.Duration{}}
	with := func(f func(*simulate.Cluster)) {
		if err := r.cluster.With(r.Context(), f); err != nil {
			r.Fatal(err)
		}
	}
	time.Sleep(10 * time.Second)
	with(audit.start)
	for _, s := range steps {
		with(func(c *simulate.Cluster) { audit.note(c, s.button) })
		if s.button == stepFailover {
			next := r.launch()
			d.stop()
			d = next
			time.Sleep(time.Second)
		} else {
			d.press(s.button)
		}
		time.Sleep(time.Duration(s.gap) * time.Second)
	}
	time.Sleep(50 * time.Second)
	with(func(c *simulate.Cluster) {
		if audit.over = true; audit.canaries == 0 && !slices.ContainsFunc(steps, defersBalancing) {
			r.Error("no canary was sent")
		}
		for _, b := range c.BundleTruths() {
			if !b.Connected && b.Owner == demoNewcomer && c.Elapsed()-audit.servedAt[b.Name] > longestStranded {
				r.Errorf("%s is left on the broker that its clients cannot reach", b.Name)
			}
		}
		if r.Failed() {
			for _, line := range audit.history {
				r.Log(line)
			}
		}
	})
	if r.Failed() {
		r.Log(r.command("log", "--details"))
	}
}

const (
	largestCanary   = 0.05
	overloaded      = 0.88             // the threshold, and the noise of the traffic
	brimful         = 0.98             // the most without waiting, and that noise
	measuring       = 15 * time.Second // until statistics show a change
	longestStranded = 45 * time.Second // two checks of a canary's clients
)

// moveAudit follows the moves of a simulated cluster. It runs under the cluster's lock.
type moveAudit struct {
	*testing.T
	over      bool
	seen      int             // moves
	proven    map[string]bool // brokers that have served clients since they started
	cutOff    bool            // clients cannot reach the new broker
	waited    map[string]bool // brokers whose clients were a second behind before the latest moves, since an overload
	servedAt  map[string]time.Duration
	changedAt time.Duration // when a step last changed the traffic or a link
	slowLink  bool
	canaries  int
	history   []string
}

// defersBalancing reports whether Ballast can leave a new broker empty for the rest of a run after a step.
func defersBalancing(s demoStep) bool {
	return s.button == stepKill || s.button == stepLink
}

func (a *moveAudit) start(c *simulate.Cluster) {
	a.seen = len(c.Moves())
	for _, id := range c.Brokers() {
		a.proven[id] = true
	}
	c.Every(0, 50*time.Millisecond, func() bool {
		for ; !a.over && a.seen < len(c.Moves()); a.seen++ {
			a.check(c, c.Moves()[a.seen])
		}
		if !a.over {
			a.noteClients(c)
		}
		return !a.over
	})
}

// noteClients finds the brokers whose clients wait, and those that they have reached after a repair or a restart.
func (a *moveAudit) noteClients(c *simulate.Cluster) {
	waited, loads := a.waited, c.Sample(simulate.Usage).Loads
	a.waited = map[string]bool{}
	for _, b := range c.BundleTruths() {
		if b.Connected && b.Demand > 0 {
			full := loads[slices.Index(c.Brokers(), b.Owner)] > overloaded
			a.waited[b.Owner] = b.Backlog > b.Demand && (full || waited[b.Owner]) || a.waited[b.Owner]
			a.proven[b.Owner], a.servedAt[b.Name] = true, c.Elapsed()
		}
	}
}

func (a *moveAudit) note(c *simulate.Cluster, button string) {
	a.history = append(a.history, fmt.Sprint(c.Elapsed(), " ", button))
	switch button {
	case stepUnreachable:
		a.cutOff = true
	case stepRepair:
		a.cutOff, a.slowLink = false, false
	case stepKill:
		a.proven[demoVictim] = false
	case stepLink:
		a.changedAt, a.slowLink = c.Elapsed(), true
	case stepHot, stepDouble:
		a.changedAt = c.Elapsed()
	}
}

func (a *moveAudit) check(c *simulate.Cluster, m simulate.Move) {
	total, demands := 0.0, c.Demands()
	for _, t := range demands {
		total += t.Throughput()
	}
	loads, brokers := c.Sample(simulate.Usage).Loads, c.Brokers()
	to, from := loads[slices.Index(brokers, m.To)], loads[slices.Index(brokers, m.From)]
	share := m.Traffic.Throughput() / total
	a.history = append(a.history, fmt.Sprintf("%v %s %s (%.1f%%) from %s (now %.2f) to %s (now %.2f)", c.Elapsed(),
		m.Cause, m.Bundle, 100*share, m.From, from, m.To, to))
	last := a.history[len(a.history)-1]
	if m.Cause != simulate.Asked || m.Traffic.Throughput() == 0 {
		return
	}
	_, alive := demands[m.From]
	own := to * m.Traffic.Throughput() / demands[m.To].Throughput() // the brokers are alike
	fitsElsewhere := slices.ContainsFunc(brokers, func(id string) bool {
		return a.proven[id] && loads[slices.Index(brokers, id)]+own <= overloaded
	})
	if !a.proven[m.To] && (alive || fitsElsewhere) { // an orphan needs an owner at once, and is no canary
		a.canaries++
		if exposed := demands[m.To].Throughput() / total; max(share, exposed) > largestCanary {
			a.Errorf("%.0f%% of the traffic is on a broker that has served no clients: %s", 100*exposed, last)
		}
		a.proven[m.To] = m.To != demoNewcomer || !a.cutOff
	}
	served := alive && !(a.cutOff && m.From == demoNewcomer) // else its clients need another owner at any cost
	known := c.Elapsed()-a.changedAt > measuring && !(a.slowLink && m.To == demoCongested)
	limit := overloaded
	if a.waited[m.From] {
		limit = brimful // to end waiting comes before preventing an overload
	}
	if served && known && to > limit && to > from+own {
		a.Errorf("an arrival overloads its broker: %s", last)
	}
}
