package load

// History is what Ballast's load model has learned from successive load reports. It is immutable once a snapshot refers
// to it. Times are Unix ms by Ballast's clock.
type History struct {
	At      int64                    `json:"at"`
	Brokers map[string]BrokerHistory `json:"brokers"`

	// Covariance and Variance regress CPU usage on message size across brokers.
	Covariance float64 `json:"covariance"`
	Variance   float64 `json:"variance"`

	// Weights replace the cluster's resource weights, if set.
	Weights *Weights `json:"weights,omitempty"`
}

// BrokerHistory holds the time averages of one broker's reports.
type BrokerHistory struct {
	Usage   [3]float64 `json:"usage"`   // CPU in percent of a core; bandwidth in and out in kbit/s
	Limit   [3]float64 `json:"limit"`   // that Usage was reported against
	Traffic [3]float64 `json:"traffic"` // bytes/s in, bytes/s out, messages/s

	// Background is CPU usage, in percent of a core, that traffic has not explained since BackgroundSince.
	Background      float64 `json:"background,omitempty"`
	BackgroundSince int64   `json:"backgroundSince,omitempty"`

	// MismatchSince is when its bundles stopped adding up to its own totals; 0 if they add up.
	MismatchSince int64 `json:"mismatchSince,omitempty"`
}
