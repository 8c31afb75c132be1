// Package campaign plans, stores and sums up the runs that compare Ballast with Pulsar alone. TestCampaign in package
// integration plays one run, and `make measure GROUP=Campaign` plays those that are missing.
package campaign

import (
	"fmt"
	"strconv"
	"time"
)

// The situations.
const (
	Link    = "link"
	CPU     = "cpu"
	Crash   = "crash"
	Stuck   = "stuck"
	Restart = "restart"
)

// The sides of a comparison.
const (
	Ballast = "Ballast"
	Pulsar  = "Pulsar"
)

const (
	// Rounds is how often each side plays each situation.
	Rounds = 3
	// Limit is how long clients get to recover.
	Limit = 3 * time.Minute
	// minIdle is the percentage of the host's CPU that must stay idle, on average, while a run is measured.
	minIdle = 10
)

// The figures that a run reports.
const (
	WaitedFigure    = "clients waited, s"
	RecoveredFigure = "clients recovered"
	IdleFigure      = "idle CPU of the host, %"
	LostFigure      = "messages lost"
	OverloadFigure  = "a broker was above 85%, s" // only in a CPU surge, as is the next
	RelievedFigure  = "the overload was relieved"
)

var situations = []struct{ name, title string }{{Link, "A full link"}, {CPU, "A CPU surge"},
	{Crash, "A crash of an Extensible follower"}, {Stuck, "A stuck subscription"},
	{Restart, "A rolling restart"}}

// Pair is one round of a situation. Ballast plays it first, and then Pulsar alone.
type Pair struct {
	Situation string `json:"situation"`
	Round     int    `json:"round"` // from 1
}

// Run is one side of a pair.
type Run struct {
	Pair
	Side string `json:"side"`
}

// String is the name of the run's subtest.
func (r Run) String() string { return fmt.Sprintf("%s-%d-%s", r.Situation, r.Round, r.Side) }

// Runs returns both sides in their order.
func (p Pair) Runs() []Run { return []Run{{p, Ballast}, {p, Pulsar}} }

// Pairs returns the whole campaign, round by round, so that a drift of the host affects all situations.
func Pairs() (all []Pair) {
	for round := 1; round <= Rounds; round++ {
		for _, s := range situations {
			all = append(all, Pair{s.name, round})
		}
	}
	return all
}

// Result is how one attempt at a run ended.
type Result struct {
	Measured  bool    `json:"measured"` // false = it ended before its situation arose
	Failed    bool    `json:"failed,omitempty"`
	Recovered bool    `json:"recovered"`
	Waited    float64 `json:"waitedSeconds"`
	Idle      float64 `json:"idlePercent"`
	Lost      int     `json:"lost,omitempty"` // messages

	Overload   float64 `json:"overloadSeconds,omitempty"`
	Unrelieved bool    `json:"unrelieved,omitempty"` // a broker was still overloaded at the end
}

// ResultOf reads the figures of a test whose outcome is pass, fail or skip.
func ResultOf(outcome string, figures map[string]string) Result {
	waited, errWaited := strconv.ParseFloat(figures[WaitedFigure], 64)
	idle, errIdle := strconv.ParseFloat(figures[IdleFigure], 64)
	if outcome == "skip" || errWaited != nil || errIdle != nil {
		return Result{}
	}
	lost, _ := strconv.Atoi(figures[LostFigure]) // absent if the run failed before its audit
	overload, _ := strconv.ParseFloat(figures[OverloadFigure], 64)
	return Result{Measured: true, Failed: outcome != "pass", Recovered: figures[RecoveredFigure] == "true",
		Waited: waited, Idle: idle, Lost: lost, Overload: overload, Unrelieved: figures[RelievedFigure] == "false"}
}

// Void reports whether the host was saturated. Neither side of that pair counts then.
func (r Result) Void() bool { return r.Measured && r.Idle < minIdle }
