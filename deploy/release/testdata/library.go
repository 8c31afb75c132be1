// This program uses the names that docs/library.md shows outside its examples, and imports every package that it lists.
// compat.sh builds it. Add to it when the page shows more, and change nothing that a release has shown.
package main

import (
	"github.com/ballast-lb/ballast"
	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	_ "github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/modular"
	"github.com/ballast-lb/ballast/simple"
	_ "github.com/ballast-lb/ballast/tableview/ownership"
	"github.com/ballast-lb/ballast/topics"
	_ "github.com/ballast-lb/ballast/topics/access"
	"github.com/ballast-lb/ballast/topics/event"
	"github.com/ballast-lb/ballast/topics/pulsar"
)

type manager interface {
	Shed(*balance.Snapshot, balance.State, balance.Rand, *plan.Trace) (plan.Plan, balance.State)
}

type placer struct{}

func (placer) Place(*balance.Snapshot, string, []int, balance.State, balance.Rand, *plan.Trace) (int, plan.Reason) {
	return 0, plan.Reason{}
}

var (
	_ = ballast.Options{ServiceURL: "simulated://127.0.0.1:8485"}
	_ = []manager{&extensible.Manager{}, &modular.Manager{}, &simple.Manager{}, &hindsight.Manager{}}
	_ = []balance.Placer{placer{}}
	_ = modular.State{Other: new(int)}
	_ = event.Decode[event.TopBundlesLoadData]
	_ = topics.Message{Topic: topics.TopBundles}
	_ = []topics.Log{topics.NewMemory(topics.MemoryOptions{})}
)

func open(serviceURL, adminURL string) (topics.Log, error) {
	return pulsar.Open(pulsar.Options{ServiceURL: serviceURL, AdminURL: adminURL})
}

func main() {}
