package alerts

import "github.com/prometheus/client_golang/prometheus"

// NewRecordingGauge exports whether this process's recording is failing. failure returns the cause, or nil.
func NewRecordingGauge(failure func() error, cluster string) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "ballast_recording_failing",
		Help:        "1 while the recording of --record cannot be written, for example to a full disk. Balancing continues.",
		ConstLabels: prometheus.Labels{"cluster": cluster}}, func() float64 {
		if failure() != nil {
			return 1
		}
		return 0
	})
}

// recordingAlerts returns a message when the recording has started or stopped failing. Unlike the cluster's problems,
// no other process can report this one.
func (w *Webhook) recordingAlerts(cluster string) []string {
	if w.Recording == nil {
		return nil
	}
	err, was := w.Recording(), w.recordingFailed
	switch w.recordingFailed = err != nil; {
	case w.recordingFailed == was:
		return nil
	case was:
		return []string{"Pulsar cluster " + cluster + ": Recording has resumed."}
	}
	return []string{"Pulsar cluster " + cluster + ": Ballast cannot write its recording: " + err.Error() +
		". Balancing continues."}
}
