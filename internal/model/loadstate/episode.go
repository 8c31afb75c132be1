package loadstate

// Cause is why a broker's clients wait.
type Cause string

// The causes of a delay.
const (
	CauseNone        Cause = ""
	CauseLink        Cause = "link"        // the broker's network link is full
	CauseCPU         Cause = "cpu"         // the broker lacks CPU
	CauseStorage     Cause = "storage"     // writes wait for bookies
	CauseApplication Cause = "application" // the clients or the policies of some topics hold their messages
	CauseUnknown     Cause = "unknown"
)

// OfBroker reports whether the cause is the broker's capacity, so that moving its bundles can end the delay.
func (c Cause) OfBroker() bool { return c == CauseLink || c == CauseCPU }

// Evidence is an observation that blames a broker for a delay.
type Evidence string

// The kinds of evidence.
const (
	EvidenceNone         Evidence = ""
	EvidenceStall        Evidence = "stall"        // the threads that serve its clients react late
	EvidenceQueue        Evidence = "queue"        // probes queue on its link, but not on those of its peers
	EvidenceApplications Evidence = "applications" // unrelated applications began to wait together
	EvidenceThroughput   Evidence = "throughput"   // most of its traffic waits, and has grown or flows well elsewhere
)

// Probed reports whether the evidence is that of a probe, which depends on no application.
func (e Evidence) Probed() bool { return e == EvidenceStall || e == EvidenceQueue }

// EpisodeState is the stage of an Episode.
type EpisodeState string

// The states of an episode.
const (
	EpisodeNone       EpisodeState = ""
	EpisodeHeld       EpisodeState = "held"       // clients wait, but moves would not help or are not allowed
	EpisodeMeasuring  EpisodeState = "measuring"  // the broker is the cause, and its traffic is being sampled
	EpisodeShedding   EpisodeState = "shedding"   // it sheds bundles until their demand fits what it serves
	EpisodeVerifying  EpisodeState = "verifying"  // the effect of those moves is being observed
	EpisodeEvacuating EpisodeState = "evacuating" // it is starved at its usual traffic, so all its bundles leave
	EpisodeReceiving  EpisodeState = "receiving"  // it works off the backlog that arrived with another broker's bundles
	EpisodeRecovering EpisodeState = "recovering" // it works off its own backlog
)

// Episode follows one broker from the confirmation of a delay until its outcome is known. Times are Unix ms. The zero
// value is none.
type Episode struct {
	State    EpisodeState `json:"state"`
	Cause    Cause        `json:"cause,omitempty"`
	Evidence Evidence     `json:"evidence,omitempty"`
	Began    int64        `json:"began"`
	Until    int64        `json:"until"` // the deadline of State, after which the broker is judged again

	// Carried is DelayHistory.Proven as it was when the episode began.
	Carried [3]float64 `json:"carried,omitzero"`
	// Tested means that the broker's limit of kind LimitCurrent is a sampled one below its reported capacity. A successful
	// relief verifies such a limit.
	Tested bool `json:"tested,omitempty"`
}
