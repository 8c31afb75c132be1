package loadstate

// Doubt is why it is too early to say that a broker's clients are well served. The zero value is none.
type Doubt string

// The doubts about a broker.
const (
	DoubtUnchecked Doubt = "unchecked" // it has no fresh probe, or its queues have yet to be read
	DoubtSuspected Doubt = "suspected" // it seems to keep clients waiting, which is not confirmed yet
	DoubtWaited    Doubt = "waited"    // it has just done so, which distorts its load data
	DoubtStuck     Doubt = "stuck"     // a topic shows a symptom that is not confirmed yet
)
