package balance

import "github.com/ballast-lb/ballast/internal/model/loadstate"

// DelayState says whether a broker's clients are waiting for it.
type DelayState string

// The states of a broker's delay.
const (
	// DelayNone means that nothing suggests a delay beyond an application's own, or that the broker is not probed.
	DelayNone DelayState = ""
	// DelaySuspected means that a probe was slow or a topic fell behind, and the data path has not confirmed it.
	DelaySuspected DelayState = "suspected"
	// DelayWaiting means that clients are waiting, and the broker's queues are not getting shorter.
	DelayWaiting DelayState = "waiting"
	// DelayCatchingUp means that clients are still waiting, but the queues are getting shorter.
	DelayCatchingUp DelayState = "catching-up"
)

// Delay is the judgment of a broker's delay readings. Durations are ms. The zero value means that it is not probed.
type Delay struct {
	State DelayState
	Since int64 // Unix ms by our clock when the suspicion began; 0 in DelayNone

	Probe float64 // duration of the latest probe
	Usual float64 // of its probes at calm times, or else of its peers' probes; 0 = unknown
	Wait  float64 // of its messages in the latest check of the data path; 0 = there is no recent check
	Stall float64 `json:",omitzero"` // the lower median of its client port's recent answers; 0 = it is not being probed

	// Cause is what the latest readings show of any wait, and Evidence is why they blame the broker, if they do.
	Cause    loadstate.Cause    `json:",omitzero"`
	Evidence loadstate.Evidence `json:",omitzero"`

	// Shared means that the cause is not this broker: it is the storage, or clients wait on most of the checked brokers.
	Shared bool
	// Stalled means that the threads that serve its clients hardly run, as in a process that is starved of CPU.
	Stalled bool
	// Unchecked means that it could not be checked in time: by a command that suspected a delay, or for two minutes.
	Unchecked bool `json:",omitzero"`
	// Doubt withholds the verdict "balanced" and closes the restart gate, for at most two minutes.
	Doubt loadstate.Doubt `json:",omitzero"`
}

// Suspected reports whether the broker's delay is suspected or confirmed.
func (d Delay) Suspected() bool { return d.State != DelayNone }

// Confirmed reports whether the data path shows that the broker's clients are waiting.
func (d Delay) Confirmed() bool { return d.State == DelayWaiting || d.State == DelayCatchingUp }
