package cluster

// Counters are the broker metrics that show client impact.
type Counters struct {
	Latency     float64 // ms: the 99th percentile of publish latency over the last minutes; -1 = unknown
	Median      float64 // ms: its median; 0 = unknown
	Connections float64 // opened since the broker started; -1 = unknown
}
