package loadstate

// CPUReadingsVersion is the version of CPUReadings that this release writes, and the highest that it reads.
const CPUReadingsVersion = 1

// CPUReadings is the CPU that a broker's process has used in about the last two minutes. It is the JSON payload on
// topics.CPUReadings, keyed by broker id. Each event repeats the earlier windows, so a reader needs only the latest.
type CPUReadings struct {
	Version int         `json:"version"`
	At      int64       `json:"at"`      // Unix ms by the sampler's clock, at the end of the last window
	Windows []CPUWindow `json:"windows"` // consecutive, oldest first
	// Batches has the messages per entry of the broker's bundles, as far as their consumers show that.
	Batches map[string]float64 `json:"batches,omitempty"`
}

// CPUWindow is the time between two readings of a process's CPU time.
type CPUWindow struct {
	Millis int64   `json:"millis"`
	CPU    float64 `json:"cpu"` // percent of one core
}
