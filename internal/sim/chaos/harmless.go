package chaos

import (
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// The budget of Harmless, which the package comment explains.
const (
	// reconnect is the longest wait that a move alone explains.
	reconnect = 2 * time.Second
	// budget is a multiple of the message-seconds of the worst control run.
	budget = 1.25
	// slack is an outage of an average topic. Its message-seconds, with those of an equally long catch-up, are free.
	slack = 10 * time.Second
	// sparedWait is a wait that no topic may have because of Ballast.
	sparedWait = time.Minute
)

// waiting is what the clients of one run have suffered, apart from reconnects.
type waiting struct {
	topicSeconds   float64         // with a wait
	messageSeconds float64         // in backlogs
	peak           time.Duration   // when the backlog was largest
	waited         map[string]bool // by topic, for whatever reason
}

// late reports whether a bundle's clients wait for more than a reconnect.
func (b bundle) late() bool { return b.waits() && (b.Connected || b.wait > reconnect) }

func (f *film) waiting() waiting {
	w, largest := waiting{waited: map[string]bool{}}, 0.0
	for _, x := range f.frames {
		var backlog float64
		for _, b := range x.bundles {
			if b.late() {
				w.topicSeconds += float64(len(b.Topics))
				backlog += b.Backlog
			}
			for i := 0; b.wait > reconnect && i < len(b.Topics); i++ {
				w.waited[cluster.WholeTopic(b.Topics[i])] = true
			}
		}
		if w.messageSeconds += backlog; backlog > largest {
			largest, w.peak = backlog, x.at
		}
	}
	return w
}

// waitsLongerInAll: messages wait no longer in all than the control runs allow.
func waitsLongerInAll(t *trace) *Violation {
	var without, demand, topics float64
	for _, c := range t.controls {
		without = max(without, c.messageSeconds)
	}
	for _, b := range t.at(0).bundles {
		demand += b.Demand
		topics += float64(len(b.Topics))
	}
	if with := t.waiting(); with.messageSeconds > budget*without+demand/topics*slack.Seconds()*slack.Seconds() {
		return violation(with.peak, "backlogs add up to %.0f message-seconds, but to at most %.0f without Ballast",
			with.messageSeconds, without)
	}
	return nil
}

// harmsSparedTopic: a topic that waits in no control run does not wait long with Ballast.
func harmsSparedTopic(t *trace) *Violation {
	for _, f := range t.frames {
		for _, b := range f.bundles {
			for i := 0; b.wait >= sparedWait && i < len(b.Topics); i++ {
				topic := cluster.WholeTopic(b.Topics[i]) // a control run has other segments
				if !slices.ContainsFunc(t.controls, func(c waiting) bool { return c.waited[topic] }) {
					return violation(f.at, "%s waits %v, but never more than %v without Ballast", b.Topics[i], sparedWait,
						reconnect)
				}
			}
		}
	}
	return nil
}
