package alerts

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// trouble is something that needs a person.
type trouble struct {
	text  string
	over  string        // what is said when it has ended; "" = nothing
	after time.Duration // how long it must last before anybody is told, and be gone before it counts as over
}

const (
	unevenFrom = 1.5 // most over mean
	failedFrom = 5   // moves in a quarter of an hour
)

// troubles are what needs a person at a time, by what it is about: the same that deploy/monitoring/alerts.yaml knows.
// blind says that nothing is known of the others.
func troubles(now *status.Now, at time.Time) (out map[string]trouble, blind bool) {
	out = map[string]trouble{}
	if now.At == 0 {
		if now.Mode == string(engine.Govern) {
			out["leader"] = trouble{text: "No Ballast process leads, so that nothing is balanced. Their logs say why.",
				over: "Ballast leads again.", after: 3 * time.Minute}
		}
		return out, true
	}
	if age := at.Sub(time.UnixMilli(now.At)); age > still(now) {
		out["still"] = trouble{text: "Ballast has not looked at the cluster for " +
			units.Duration(age.Truncate(time.Minute)) +
			". Its log says why.", over: "Ballast looks at the cluster again."}
		return out, true
	}
	if now.Unwatched {
		out["nobody"] = trouble{text: "Pulsar's own shedding is off, and no Ballast balances. " +
			"`ballast release` switches it on again; or start `ballast run --mode govern`.",
			over: "Somebody balances again.", after: 3 * time.Minute}
	}
	if now.Review != "" {
		out["review "+now.Review] = trouble{text: fmt.Sprintf("%s `ballast log --kind plan` shows it, "+
			"`ballast approve %s` lets it run.", now.Verdict, now.Review)}
	}
	if now.State == "frozen" {
		out["frozen"] = trouble{text: now.Verdict + " `ballast doctor` says more.", over: "Ballast can decide again.",
			after: 5 * time.Minute}
		return out, true
	}
	if now.Silent != "" {
		out["silent"] = trouble{text: now.Silent, over: "All brokers report their load again.", after: 5 * time.Minute}
	}
	for _, broker := range now.Full {
		out["full "+broker] = trouble{text: broker +
			" uses more than 90 % of a resource. `ballast plan` says what would help.",
			over: broker + " uses less than 90 % of its resources again.", after: 10 * time.Minute}
	}
	if now.MaxMean > unevenFrom {
		out["uneven"] = trouble{text: fmt.Sprintf("For half an hour a broker has carried far more than the mean, now "+
			"%.1f times as much. `ballast plan` says what holds moves back.", now.MaxMean),
			over: "The load is even again.", after: 30 * time.Minute}
	}
	if now.Failed > failedFrom {
		out["failed"] = trouble{text: fmt.Sprintf("%d moves failed in 15 minutes. "+
			"`ballast log --kind outcome --since 15m` says why.", now.Failed), over: "Moves do not fail any more."}
	}
	if now.Pause != nil {
		out["paused"] = trouble{text: "Moves have been paused for a day: " + now.Pause.Reason + ". `ballast resume` ends it.",
			over: "Moves are not paused any more.", after: 24 * time.Hour}
	}
	for _, f := range now.Findings {
		text := strings.TrimPrefix(f.About+": "+f.Text, ": ")
		if f.More > 0 {
			text += fmt.Sprintf(" (and %d more like it)", f.More)
		}
		out["finding "+f.Code] = trouble{text: text + ".", over: "This is mended: " + text + ".", after: 10 * time.Minute}
	}
	return out, false
}

func still(now *status.Now) time.Duration {
	return status.Still(time.Duration(now.Interval) * time.Millisecond)
}

// Memory is what people were told of. It is no more than that: a new process tells again.
type Memory map[string]*remembered

type remembered struct {
	trouble
	since time.Time // it is there, or where it has gone, since when it is gone
	gone  bool
	told  bool
}

// Messages are what has to be said at a time, once for each trouble and once when it is over, and when to look again; 0
// = not before something changes.
func (m Memory) Messages(now *status.Now, at time.Time) (texts []string, again time.Duration) {
	if now.Leader != "" && now.Leader != now.Instance && at.Sub(time.UnixMilli(now.At)) <= still(now) {
		clear(m) // the leader tells
		return nil, 0
	}
	all, blind := troubles(now, at)
	for key, t := range all {
		x := m[key]
		switch {
		case x == nil:
			m[key] = &remembered{trouble: t, since: at}
		case x.gone:
			x.gone, x.since = false, at
		}
	}
	for _, key := range slices.Sorted(maps.Keys(m)) {
		x := m[key]
		t, there := all[key]
		if !there && blind && !slices.Contains([]string{"leader", "still", "frozen"}, key) {
			continue
		}
		if !there && !x.gone {
			x.gone, x.since = true, at
		}
		left := x.after - at.Sub(x.since)
		switch {
		case there && x.told, !there && !x.told:
			left = 0
		case left > 0:
		case there:
			x.told = true
			texts = append(texts, t.text)
		case x.over != "":
			texts = append(texts, x.over)
		}
		if !there && left <= 0 {
			delete(m, key)
		}
		if left > 0 && (again == 0 || left < again) {
			again = left
		}
	}
	for i := range texts {
		texts[i] = fmt.Sprintf("Pulsar cluster %s: %s", now.Cluster, texts[i])
	}
	return texts, again
}
