// Package room tells how full brokers are, and would be after moves: the same work is less for a broker with more cores
// or a faster network.
package room

import (
	"math"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/topics/event"
)

// Room is how full the brokers of a snapshot are, by their index, with the moves that it was told of.
type Room struct {
	// of each broker beside the largest one, by cores or network, whichever is less; 1 where that is not known
	Size []float64
	Most float64 // usage that no broker should have, a fraction; infinite if that is not set

	snap          *balance.Snapshot
	before, after []event.BrokerLoadData
	weights       load.Weights
}

// Of is the room in a snapshot.
func Of(snap *balance.Snapshot) *Room {
	n := len(snap.Brokers)
	r := &Room{snap: snap, before: make([]event.BrokerLoadData, n), after: make([]event.BrokerLoadData, n),
		Size: make([]float64, n), Most: math.Inf(1)}
	if snap.Settings != nil {
		r.weights = load.WeightsOf(snap.Settings)
		r.Most = float64(snap.Settings.LoadBalancerBrokerOverloadedThresholdPercentage) / 100
	}
	cores, network := 0.0, 0.0
	for i := range snap.Brokers {
		if d := snap.Brokers[i].Load; d != nil {
			r.before[i], r.after[i] = *d, *d
			cores, network = max(cores, d.CPU.Limit), max(network, d.BandwidthOut.Limit)
		}
	}
	for i := range r.Size {
		r.Size[i] = 1
		if limit := r.before[i].CPU.Limit; limit > 0 {
			r.Size[i] = limit / cores
		}
		if limit := r.before[i].BandwidthOut.Limit; limit > 0 {
			r.Size[i] = min(r.Size[i], limit/network)
		}
	}
	return r
}

// Cost is what traffic (bytes/s, in and out) costs the broker that has it now; total is all of that broker's.
func (r *Room) Cost(broker int, throughput, total float64) load.Cost {
	if broker < 0 || !(total > 0) {
		return load.Cost{}
	}
	return load.CostOf(&r.before[broker], throughput/total)
}

// Give puts a cost on a broker.
func (r *Room) Give(broker int, c load.Cost) { c.On(&r.after[broker], r.weights) }

// With is how full a broker would be with a cost more, a fraction.
func (r *Room) With(broker int, c load.Cost) float64 {
	d := r.after[broker]
	c.On(&d, r.weights)
	return d.WeightedMaxEMA
}

// Move takes decisions into account. Of bundles whose destination the cluster chooses it is known only that they leave.
func (r *Room) Move(decisions []plan.Decision) *Room {
	for i := range decisions {
		d := &decisions[i]
		from := r.snap.BrokerIndex(d.Source)
		if from < 0 || d.Action != plan.Transfer && d.Action != plan.Unload {
			continue
		}
		c := r.Cost(from, d.Throughput, r.before[from].MsgThroughputIn+r.before[from].MsgThroughputOut)
		c.Off(&r.after[from])
		if to := r.snap.BrokerIndex(d.Destination); to >= 0 {
			r.Give(to, c)
		}
	}
	return r
}

// Usage is how full a broker is, and would be, as fractions.
func (r *Room) Usage(broker int) (now, then float64) {
	return max(r.before[broker].WeightedMaxEMA, 0), max(r.after[broker].WeightedMaxEMA, 0)
}

// Even is how full the brokers that are known would be if each had its part for its size, a fraction, and how many more
// like the largest one it would take to stay at a limit.
func (r *Room) Even(limit float64) (usage float64, missing int) {
	used, size := 0.0, 0.0
	for i := range r.Size {
		if r.snap.Brokers[i].Load != nil {
			used += max(r.after[i].WeightedMaxEMA, 0) * r.Size[i]
			size += r.Size[i]
		}
	}
	if size == 0 {
		return 0, 0
	}
	if limit > 0 && used > limit*size {
		missing = int(math.Ceil(used/limit - size - 1e-9))
	}
	return used / size, missing
}
