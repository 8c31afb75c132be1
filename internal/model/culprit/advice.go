package culprit

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"github.com/ballast-lb/ballast/internal/util/plaintext"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Advice is what an operator can do about a topic. Ballast does not run its command.
type Advice struct {
	Text       string `json:"text"`
	Command    string `json:"command,omitempty"` // for a shell; "" if the change is in a client
	SideEffect string `json:"sideEffect"`
}

// Sentences returns the advice on one line, with its command as a code span.
func (a *Advice) Sentences() string {
	if a.Command == "" {
		return a.Text + " " + a.SideEffect
	}
	return a.Text + " " + a.SideEffect + " Run `" + a.Command + "`."
}

// Capacity is what a broker and its cluster can serve.
type Capacity struct {
	// Fits is the fraction of the broker's present traffic that it can serve within the overload threshold.
	Fits float64
	// Spare is the same for what the other brokers that may serve the topic can take on together.
	Spare float64
}

// Indivisible reports whether the culprit is a topic that overloads its broker with a single partition. More brokers
// of that size cannot help then.
func (f *Finding) Indivisible(c Capacity) bool {
	x := f.Culprit()
	return x != nil && x.Topic != "" &&
		x.During*cmp.Or(x.SegmentShare, 1/float64(max(x.PartitionsHere, 1))) > c.Fits*f.During
}

// divisible reports whether splitting its Segment would divide a contributor's traffic. A backlog stays in the parent.
func (x *Contributor) divisible() bool {
	const keepsUp = 1.25 // times what is published, for each subscription
	return x != nil && x.Segment != "" && (!x.Reads || x.BytesOut <= keepsUp*float64(x.SubscriptionCount)*x.BytesIn)
}

// Advise returns what brings the culprit within a broker's capacity, or nil if nothing that concerns it alone can.
func (f *Finding) Advise(c Capacity) *Advice {
	const leastFit = 0.05 // a lower limit amounts to switching the application off
	x := f.Culprit()
	if x == nil || x.Topic == "" || strings.HasSuffix(x.Topic, ellipsis) || x.During <= 0 {
		return nil
	}
	others := max(f.During-x.During, f.Before-x.Before) // a full broker serves less than they ask for
	fit := (c.Fits*f.During - others) / x.During
	switch {
	case fit >= 1:
		return nil
	case isUnbatched(&f.Attribution, x) && !x.Reads && batchingHelps(x, fit):
		return &Advice{Text: "Enable batching in the producers of " + topicName(x) + ", and send asynchronously.",
			SideEffect: "Each message then waits for its batch, by up to the producer's maximum publish delay."}
	case x.divisible() && c.Spare*f.During >= (1-fit)*x.During:
		return &Advice{Text: "Split " + plaintext.Name(x.Segment) + ". Pulsar does that only at fixed thresholds, " +
			"such as 50 MB/s.", Command: "ballast split " + plaintext.ShellWord(x.Segment) + " --execute",
			SideEffect: "Stream consumers pause until they have read its backlog, and one hot key cannot be divided. " +
				"Queue subscriptions are registered for good, or they would skip messages."}
	case fit < leastFit, !strings.HasPrefix(x.Topic, "persistent://"): // pulsar-admin refuses the policies of others
		return nil
	case x.Reads:
		return dispatchLimit(x, fit)
	case x.Partitions > 0 && c.Spare*f.During >= (1-fit)*x.During:
		return morePartitions(x, fit)
	}
	return publishLimit(x, fit, f.Measure)
}

// batchingHelps reports whether producers send fast enough for batches to cut their entries to a fraction.
func batchingHelps(x *Contributor, fit float64) bool {
	const publishDelay = 0.01 // seconds: the default of Pulsar's Go, C++ and Python clients
	if x.ProducerCount == 0 || fit <= 0 {
		return false
	}
	batch := publishDelay * x.MessagesIn / float64(x.ProducerCount*max(x.PartitionsHere, 1))
	return batch >= max(2, 1/fit)
}

// morePartitions at least doubles them, and assumes that the topic's traffic spreads evenly over the new ones.
func morePartitions(x *Contributor, fit float64) *Advice {
	n := x.Partitions * int(math.Ceil(1/fit))
	return &Advice{Text: fmt.Sprintf("Spread %s over %d partitions instead of %d.", topicName(x), n, x.Partitions),
		Command: fmt.Sprintf("pulsar-admin topics update-partitioned-topic %s --partitions %d",
			plaintext.ShellWord(x.Topic), n),
		SideEffect: "Keys change partition, so their order is not kept across the change, and it cannot be undone."}
}

func publishLimit(x *Contributor, fit float64, m TrafficMeasure) *Advice {
	limit := fit * x.BytesIn
	if m != MeasureBytesIn { // a full broker delivers less than it receives, which would overstate what fits
		limit *= min(1, (x.BytesIn+x.BytesOut)/(x.BytesIn*float64(1+x.SubscriptionCount)))
	}
	if limit = roundDown(limit / float64(max(x.PartitionsHere, 1))); !(limit >= 1) {
		return nil
	}
	a := &Advice{Text: "Limit the producers of " + topicName(x) + " to " + units.Rate(limit) + perPartition(x) + ".",
		Command: fmt.Sprintf("pulsar-admin topicPolicies set-publish-rate %s --byte-publish-rate %.0f",
			plaintext.ShellWord(x.Topic), limit),
		SideEffect: "Pulsar pauses their whole connections at the limit, so their sends queue and can time out."}
	if x.PartitionsHere == 0 {
		a.Text += " To carry more, it must be replaced by a partitioned topic."
	}
	return a
}

// dispatchLimit limits the busiest subscription, unless it would then fall behind for good.
func dispatchLimit(x *Contributor, fit float64) *Advice {
	const leastGain = 1.2
	if len(x.Subscriptions) == 0 || x.Subscriptions[0].Address == "" || // a replicator has a limit of its own
		strings.HasSuffix(x.Subscriptions[0].Name, ellipsis) {
		return nil
	}
	s := x.Subscriptions[0]
	others := float64(x.SubscriptionCount) * x.BytesIn // the producers, and the subscriptions that keep up with them
	if s.Bytes > 0 {
		others = max(others, x.BytesIn+x.BytesOut-s.Bytes)
	}
	partitions := float64(max(x.PartitionsHere, 1))
	limit := roundDown((fit*(x.BytesIn+x.BytesOut) - others) / partitions)
	if !(limit >= 1) || limit*partitions < leastGain*x.BytesIn {
		return nil
	}
	return &Advice{Text: fmt.Sprintf("Limit subscription %s of %s to %s%s.", plaintext.Abridged(s.Name), topicName(x),
		units.Rate(limit), perPartition(x)),
		Command: fmt.Sprintf("pulsar-admin topicPolicies set-subscription-dispatch-rate %s --subscription=%s "+
			"--byte-dispatch-rate %.0f", plaintext.ShellWord(x.Topic), plaintext.ShellWord(s.Name), limit),
		SideEffect: "It takes longer to catch up, and the limit stays until it is removed."}
}

func perPartition(x *Contributor) string {
	if x.PartitionsHere > 0 {
		return " per partition"
	}
	return ""
}

// roundDown keeps two significant digits of a positive number.
func roundDown(x float64) float64 {
	if !(x >= 1) {
		return 0
	}
	step := math.Pow(10, max(0, math.Floor(math.Log10(x))-1))
	return math.Floor(x/step) * step
}
