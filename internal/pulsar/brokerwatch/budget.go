package brokerwatch

import (
	"sync"
	"time"
)

// The most requests a minute to the whole cluster. A larger one is read less often.
const (
	probesPerMinute = 1250
	topicsPerMinute = 300  // routine reads of queues
	ratesPerMinute  = 1200 // signals and samples together
	checksPerMinute = 3000 // only while brokers are suspected
)

// pauseFor returns how long some requests take at a rate per minute.
func pauseFor(requests, perMinute int) time.Duration {
	return time.Minute * time.Duration(requests) / time.Duration(perMinute)
}

// Sampling is paid in reads of a topic's counters, each of which takes a broker about 2.5 ms of CPU.
const (
	cpuCost, listCost = 8, 20

	// listedPerRead is how many topics of a list cost as much as one read, by estimate. Each takes 1.4 kB.
	listedPerRead = 100

	// clientsPerRead is how many clients of a topic cost as much again, by estimate: its statistics list all producers,
	// and on Pulsar 3.0 all consumers.
	clientsPerRead = 100

	// Each broker and the whole cluster have an allowance of the same size, which refills at different rates.
	allowance, brokerPerMinute, clusterPerMinute = 1000, 30, 500
)

// readCost is what one read of the counters of some topics costs.
func readCost(topics ...*topic) (reads int) {
	for _, t := range topics {
		reads += 1 + t.Clients/clientsPerRead
	}
	return reads
}

// relistCost is what a new list costs, judging by the last one.
func (l *topicList) relistCost() int { return listCost + len(l.active)/listedPerRead }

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
	mu      sync.Mutex
	cluster bucket
}

// admit reports whether a sample may begin, and charges its first reads at once, so that few begin together. The
// second half of each allowance is kept for signals that have outlasted a burst, so that recurring bursts cannot use it
// up. A sample that has begun runs to its end.
func (b *budget) admit(broker *bucket, now time.Time, reads int, lasting bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cluster.refill(now, clusterPerMinute)
	if spent := max(broker.spent, b.cluster.spent); spent >= allowance || !lasting && !ample(spent) {
		return false
	}
	broker.spent, b.cluster.spent = broker.spent+float64(reads), b.cluster.spent+float64(reads)
	return true
}

// forSignals returns the requests a minute that samples leave for the signals.
func (b *budget) forSignals(now time.Time) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.cluster.refill(now, clusterPerMinute); ample(2 * b.cluster.spent) { // a single surge stays below that
		return ratesPerMinute
	}
	return ratesPerMinute - clusterPerMinute
}

// ample reports whether the first half of an allowance is not spent yet.
func ample(spent float64) bool { return spent < allowance/2 }

func (b *budget) charge(broker *bucket, reads int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	broker.spent, b.cluster.spent = broker.spent+float64(reads), b.cluster.spent+float64(reads)
}
