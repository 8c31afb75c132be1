package replay

import (
	"time"

	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// Comparison is the result of Compare.
type Comparison struct {
	Cluster     string    `json:"cluster"`
	LoadManager string    `json:"loadManager"` // extensible, modular or simple
	Strategy    string    `json:"strategy"`    // the simulated one
	From        time.Time `json:"from"`
	To          time.Time `json:"to"`
	Seconds     float64   `json:"seconds"`     // compared, which excludes interruptions
	StepSeconds float64   `json:"stepSeconds"` // between measurements
	Segments    int       `json:"segments"`    // uninterrupted parts; each is simulated from the recorded placement
	Bundles     int       `json:"bundles"`
	// Coverage is the fraction of the brokers' traffic that was measured per bundle.
	Coverage float64 `json:"coverage"`
	// UtilizationKnown is false if brokers report no resource with a weight. Overload is then meaningless.
	UtilizationKnown bool `json:"utilizationKnown"`
	// ReportedOverloadMinutes follows from the brokers' own reports, without the load model.
	ReportedOverloadMinutes float64 `json:"reportedOverloadMinutes"`
	// ReportedPeak is the highest utilization in those reports, a fraction.
	ReportedPeak float64 `json:"reportedPeak"`

	Recorded  Result          `json:"recorded"`
	Simulated Result          `json:"simulated"`
	Gaps      []recording.Gap `json:"gaps,omitempty"`
	// Source is what the recording says about its own origin, such as the assumptions of an import.
	Source recording.Notes `json:"-"`
}

// Result is how one placement of the recorded traffic performed, by the scoreboard's measures.
type Result struct {
	Brokers         int     `json:"brokers"`
	OverloadMinutes float64 `json:"overloadMinutes"` // with a broker above scoreboard.Overloaded
	PeakUtilization float64 `json:"peakUtilization"` // fraction
	MeanImbalance   float64 `json:"meanImbalance"`   // highest load over the mean
	ExcessSeconds   float64 `json:"excessSeconds"`   // highest load over the best possible, minus 1, integrated
	TopicsMoved     int     `json:"topicsMoved"`
	BundlesMoved    int     `json:"bundlesMoved"`
	Timeline        []Point `json:"timeline"`
}

// Point is the worst moment of one interval of a timeline.
type Point struct {
	At          time.Time `json:"at"`
	Segment     int       `json:"segment"`
	Utilization float64   `json:"utilization"` // of the most loaded broker
	Imbalance   float64   `json:"imbalance"`
	TopicsMoved int       `json:"topicsMoved"` // so far
}

// timelinePoints bounds a timeline, apart from one more point per segment.
const timelinePoints = 360

// tally builds a Result in constant memory.
type tally struct {
	*Result
	interval time.Duration // between points
	score    scoreboard.Score
	seconds  float64
}

func (t *tally) add(segment int, at time.Time, x simulate.Sample, seconds float64) {
	t.score.Accumulate(x, seconds)
	t.OverloadMinutes, t.PeakUtilization, t.ExcessSeconds = t.score.Overload, t.score.Peak, t.score.Excess
	t.seconds += seconds
	t.MeanImbalance += (x.MaxMean - t.MeanImbalance) * seconds / t.seconds
	if n := len(t.Timeline); n == 0 || t.Timeline[n-1].Segment != segment || at.Sub(t.Timeline[n-1].At) >= t.interval {
		t.Timeline = append(t.Timeline, Point{At: at, Segment: segment, TopicsMoved: t.TopicsMoved})
	}
	p := &t.Timeline[len(t.Timeline)-1]
	p.Utilization, p.Imbalance = max(p.Utilization, x.Peak), max(p.Imbalance, x.MaxMean)
}

func (t *tally) addMove(topics int) {
	t.BundlesMoved++
	t.TopicsMoved += topics
	if n := len(t.Timeline); n > 1 { // the first point stays at zero
		t.Timeline[n-1].TopicsMoved = t.TopicsMoved
	}
}
