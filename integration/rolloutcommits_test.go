//go:build integration

package integration

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/integration/harness"
)

// A rollout on Modular leaves the bundles that use transactions to each broker's shutdown. That must lose none of
// 20,000 commits while 200 bundles change their owner. The controls use the procedures that can lose commits.
func TestRolloutLosesNoCommit(t *testing.T) {
	full(t)
	r := &shutdownRig{c: startTransactional(t, harness.Options{Manager: harness.Modular,
		Conf: map[string]string{
			"brokerShutdownTimeoutMs":       "60000", // Pulsar's default
			"loadBalancerCPUResourceWeight": "0",     // the brokers share the host
		}})}
	for range 12 {
		r.namespaces = append(r.namespaces, r.c.CreateNamespace(t, 12))
	}
	t.Run("rollout", r.rollout)
	t.Run("Pulsar's leader stops", r.leaderStops)
	t.Run("drain with consent", r.consent)
	t.Run("drain without protection", r.unprotected)
}

// shutdownRig has transactions in every bundle of some namespaces.
type shutdownRig struct {
	c          *harness.Cluster
	namespaces []string
	clients    int // started so far
}

// transact starts transactions that acknowledge in one half of the bundles, and produce in the other.
func (r *shutdownRig) transact(t *testing.T) *transactor {
	r.clients++
	var names []string
	for _, bundle := range slices.Sorted(maps.Keys(r.owners(t))) {
		for i := 0; ; i++ {
			name := fmt.Sprintf("persistent://%s/t%d-%d", bundle[:strings.LastIndex(bundle, "/")], r.clients, i)
			if holds(t, bundle, name) {
				names = append(names, name)
				break
			}
		}
	}
	var pipelines [][2]string
	for i, out := range names[len(names)/2:] {
		pipelines = append(pipelines, [2]string{names[i], out})
	}
	return startTransactor(t, r.c, pipelines)
}

func (r *shutdownRig) owners(t *testing.T) map[string]string {
	owners := map[string]string{}
	for _, ns := range r.namespaces {
		maps.Copy(owners, r.c.Owners(t, ns))
	}
	return owners
}

// changes returns how many bundles have another owner after an operation.
func (r *shutdownRig) changes(t *testing.T, operate func()) int {
	before := r.owners(t)
	operate()
	after := r.owners(t)
	maps.DeleteFunc(after, func(bundle, owner string) bool { return before[bundle] == owner })
	return len(after)
}

// races counts how often brokers have raced for one of the bundles. That can lose a commit.
func (r *shutdownRig) races(t *testing.T) (n int) {
	for _, b := range r.c.Brokers() {
		n += strings.Count(b.Log(t.Context()),
			"NamespaceService - Failed to acquire ownership for namespace bundle test/")
	}
	return n
}

func (r *shutdownRig) roles(t *testing.T) (leader *harness.Broker, followers []*harness.Broker) {
	id, err := r.c.Leader(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return r.c.Broker(id), slices.DeleteFunc(r.c.Brokers(), func(b *harness.Broker) bool { return b.ID == id })
}

func (r *shutdownRig) rollout(t *testing.T) {
	_, followers := r.roles(t)
	x, races := r.transact(t), r.races(t)
	restart := slices.Concat([]string{"rollout", "restart", "--execute", "--restart-with", restarts(t, r.c)},
		everywhere(r.c))
	changes, n := 0, 0
	for ; changes < 200 && n < 8; n++ {
		changes += r.changes(t, func() { succeeds(t, append(restart, followers[n%2].ID)...) })
		t.Logf("%d owner changes, %d lost races", changes, r.races(t)-races)
	}
	awaitJava(t, x.java, "passed 20000 commits")
	harness.Figure(t, "restarts", n)
	harness.Figure(t, "owner changes", changes)
	harness.Figure(t, "races", r.races(t)-races)
	if a := x.stop(t); a.harmed() || len(a.Dropped) > 0 || changes < 200 {
		t.Errorf("after %d owner changes: %+v", changes, a)
	}
}

// control reports what an operation does to commits.
func (r *shutdownRig) control(t *testing.T, operate func()) commitAudit {
	x, races := r.transact(t), r.races(t)
	changes := r.changes(t, operate)
	if changes == 0 {
		t.Error("no bundle has moved")
	}
	harness.Figure(t, "owner changes", changes)
	harness.Figure(t, "races", r.races(t)-races)
	return x.stop(t)
}

// While Pulsar's leader stops, each broker chooses owners by itself.
func (r *shutdownRig) leaderStops(t *testing.T) {
	leader, followers := r.roles(t)
	placeCoordinators(t, r.c, followers[0])
	r.control(t, func() {
		leader.Stop(t)
		leader.Start(t)
	})
}

// busiest returns the broker with the most bundles.
func (r *shutdownRig) busiest(t *testing.T) *harness.Broker {
	counts := map[string]int{}
	for _, owner := range r.owners(t) {
		counts[owner]++
	}
	return slices.MaxFunc(r.c.Brokers(), func(a, b *harness.Broker) int { return counts[a.ID] - counts[b.ID] })
}

func (r *shutdownRig) drain(t *testing.T, b *harness.Broker, flags ...string) {
	succeeds(t, slices.Concat([]string{"drain", b.ID, "--execute"}, flags, everywhere(r.c))...)
}

func (r *shutdownRig) consent(t *testing.T) {
	source := r.busiest(t)
	placeCoordinators(t, r.c, source)
	a := r.control(t, func() {
		if n := r.changes(t, func() {
			refuses(t, r.c, "commit-loss", "drain", source.ID, "--execute")
			refuses(t, r.c, "commit-loss", "rollout", "restart", "--execute", "--restart-with", "false {host}")
		}); n > 0 {
			t.Errorf("%d bundles moved without consent", n)
		}
		r.drain(t, source, "--accept", "commit-loss")
	})
	if a.Dropped["being unloaded"] > 0 {
		t.Errorf("the coordinators did not leave first: %+v", a)
	}
}

func (r *shutdownRig) unprotected(t *testing.T) {
	source := r.busiest(t)
	placeCoordinators(t, r.c, source)
	if a := r.control(t, func() { r.drain(t, source, settings("ballastProtectTransactions=off")...) }); !a.harmed() {
		t.Error("no commit was lost: either the rig is too weak, or this version of Pulsar needs no protection")
	}
}
