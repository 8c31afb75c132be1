package sampler

import (
	"sync"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// Sampling is paid in reads of a topic's counters, each of which takes a broker about 2.5 ms of CPU.
const (
	cpuCost, listCost = 8, 20

	// clientsPerRead is how many clients of a topic cost as much again, by estimate: its statistics list all producers,
	// and on Pulsar 3.0 all consumers.
	clientsPerRead = 100

	brokerBurst, brokerPerMinute   = 1000, 30
	clusterBurst, clusterPerMinute = 1000, 500
	// deposit is held back for an episode that has just begun, so that few run at once.
	deposit = 4 * maxTopics
)

// readCost is what one read of a topic's counters costs.
func readCost(t cluster.ActiveTopic) int { return 1 + t.Clients/clientsPerRead }

// bucket is an allowance that refills with time. The zero value is full.
type bucket struct {
	spent float64
	at    time.Time
}

func (b *bucket) refill(now time.Time, perMinute float64) {
	b.spent, b.at = max(0, b.spent-perMinute*now.Sub(b.at).Minutes()), now
}

// budget limits sampling per broker and in the whole cluster. It is safe for concurrent use.
type budget struct {
	mu       sync.Mutex
	cluster  bucket
	deposits bucket
}

// admit reports whether an episode may begin. The second half of each allowance is kept for lasting signals, so that
// recurring bursts cannot use it up. An episode that has begun runs to its end.
func (b *budget) admit(broker *bucket, now time.Time, lasting bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	broker.refill(now, brokerPerMinute)
	b.cluster.refill(now, clusterPerMinute)
	b.deposits.refill(now, deposit*float64(time.Minute/period))
	part := 0.5
	if lasting {
		part = 1
	}
	if broker.spent >= part*brokerBurst || b.cluster.spent+b.deposits.spent >= part*clusterBurst {
		return false
	}
	b.deposits.spent += deposit
	return true
}

func (b *budget) charge(broker *bucket, reads int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	broker.spent, b.cluster.spent = broker.spent+float64(reads), b.cluster.spent+float64(reads)
}
