package brokerwatch

import (
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/culprit"
)

func TestOnlyReadingsOfTheTroubleItselfShowItsCause(t *testing.T) {
	const steady, uniform, concentrated = culprit.PatternSteady, culprit.PatternUniform, culprit.PatternConcentrated
	onset := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		after        time.Duration
		now          trouble
		waited, shed bool
		pattern      culprit.TrafficPattern
		want         bool
	}{
		"while clients wait":           {10 * time.Second, trouble{waits: true}, true, false, uniform, true},
		"while they catch up":          {10 * time.Second, trouble{waits: true, catchUp: true}, true, false, uniform, false},
		"in the reports after a wait":  {time.Minute, trouble{}, true, false, concentrated, false},
		"once those are renewed":       {3 * time.Minute, trouble{}, true, true, steady, true},
		"what a relief has left":       {10 * time.Second, trouble{}, false, true, steady, false},
		"growth after a quick relief":  {time.Minute, trouble{}, false, true, concentrated, true},
		"a backlog that outlasts that": {time.Minute, trouble{waits: true}, true, true, concentrated, false},
	} {
		var w watch
		if w.onset, w.window.began = onset, onset.Add(c.after); c.waited {
			w.waitedAt = onset
		}
		if c.shed {
			w.shedAt = onset
		}
		a := &culprit.Attribution{Pattern: c.pattern}
		if got := w.showsCause(a, input{interval: time.Minute, trouble: c.now}); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestATopicThatAReliefHasTakenAwayCanBeTheCulprit(t *testing.T) {
	var w watch
	w.onset = time.Unix(1e9, 0)
	w.departed = []departedTopic{{cluster.ActiveTopic{Topic: "relieved"}, w.onset.Add(-5 * time.Second)},
		{cluster.ActiveTopic{Topic: "earlier"}, w.onset.Add(-time.Minute)}}
	if got := w.troubling(); len(got) != 1 || got[0].Topic != "relieved" {
		t.Errorf("got %+v", got)
	}
}
