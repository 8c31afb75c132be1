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
	listsPerMinute  = 125  // of sweeps; a list counts once for every topicsPerList, and at least once
	topicsPerList   = 1200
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

	// A reading of a topic that may be stuck is paid from the same allowances. Such readings get only a share of each,
	// because a rate-limited application would otherwise leave nothing for a surge. The cluster's is twice a broker's.
	readingCost, suspectShare, suspectsPerMinute, allSuspectsPerMinute = 2, 120, 20, 150
)

// readCost is what one read of the counters of some topics costs.
func readCost(topics ...*topic) (reads int) {
	for _, t := range topics {
		reads += 1 + t.Clients/clientsPerRead
	}
	return reads
}

// relistCost is what a new list costs, judging by the last one.
func (l *topicList) relistCost() int { return listCost + l.size()/listedPerRead }

// bucket is an allowance that refills with time. The zero value is full.
type bucket struct {
	spent float64
	at    time.Time
}

func (b *bucket) refill(now time.Time, perMinute float64) {
	if now.After(b.at) {
		b.spent, b.at = max(0, b.spent-perMinute*now.Sub(b.at).Minutes()), now
	}
}

// account is the allowance of a broker or of the cluster. Only a budget uses it, under its lock.
type account struct {
	bucket
	suspects bucket // their share of it
	owed     int    // a broker's requests for sweeps that have not taken the place of a signal yet
}

// mostOwed is about the signals that a broker can do without in a minute.
const mostOwed = 6

// budget limits samples and sweeps per broker and in the whole cluster. It is safe for concurrent use.
type budget struct {
	mu      sync.Mutex
	cluster account
	lists   bucket
}

// refill brings a broker's allowance up to date.
func (b *budget) refill(broker *account, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	broker.refill(now, brokerPerMinute)
}

// isAmple reports whether the first half of a broker's allowance is left.
func (b *budget) isAmple(broker *account) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return ample(broker.spent)
}

// admitList reports whether a sweep may list a broker that had so many topics, and charges that. The second half of a
// minute's lists is kept for those that are needed.
func (b *budget) admitList(broker *account, now time.Time, topics int, needed bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lists.refill(now, listsPerMinute)
	if b.lists.spent >= listsPerMinute || !needed && 2*b.lists.spent >= listsPerMinute {
		return false
	}
	b.lists.spent += max(1, float64(topics)/topicsPerList)
	broker.owed = min(broker.owed+1, mostOwed)
	return true
}

// urgency is the claim that the reading of a topic has on the allowances.
type urgency int

const (
	repeated urgency = iota // it has been suspected before, so it gets only what no sample has needed
	late                    // it has begun to lag
	stopped                 // it has stopped
	begun                   // it has shown a symptom, so it can overdraw the cluster's share, and needs nothing else
)

// admitReading reports whether a topic that may be stuck can be read, and charges that.
func (b *budget) admitReading(broker *account, now time.Time, u urgency) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	broker.refill(now, brokerPerMinute)
	broker.suspects.refill(now, suspectsPerMinute)
	b.cluster.refill(now, clusterPerMinute)
	b.cluster.suspects.refill(now, allSuspectsPerMinute)
	share := suspectShare * [...]float64{repeated: 0.5, late: 0.75, stopped: 1, begun: 1.5}[u]
	whole := [...]float64{repeated: allowance / 8, late: allowance, stopped: allowance, begun: 0}[u]
	if b.cluster.suspects.spent >= 2*share ||
		u != begun && (broker.suspects.spent >= share || max(broker.spent, b.cluster.spent) >= whole) {
		return false
	}
	payers := []*bucket{&b.cluster.bucket, &b.cluster.suspects, &broker.bucket, &broker.suspects}
	if u == begun {
		payers = payers[:2]
	}
	for _, x := range payers {
		x.spent += readingCost
	}
	broker.owed = min(broker.owed+readingCost, mostOwed)
	return true
}

// repays reports whether a request of a sweep takes the place of a broker's next signal.
func (b *budget) repays(broker *account) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	owed := broker.owed
	broker.owed = max(owed-1, 0)
	return owed > 0
}

// admit reports whether a sample may begin, and charges its first reads at once, so that few begin together. The
// second half of each allowance is kept for signals that have outlasted a burst, so that recurring bursts cannot use it
// up. A sample that has begun runs to its end.
func (b *budget) admit(broker *account, now time.Time, reads int, lasting bool) bool {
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

func (b *budget) charge(broker *account, reads int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	broker.spent, b.cluster.spent = broker.spent+float64(reads), b.cluster.spent+float64(reads)
}
