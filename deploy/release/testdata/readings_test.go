package connect_test

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/topics"
)

// rollback.sh adds this test to the last release, to run its decoders of these three topics.
func TestReadingsDecode(t *testing.T) {
	samples, readings, probes := 0, 0, 0
	for _, m := range storedBy(t, "e9ddb15a") {
		switch m.Topic {
		case topics.TrafficSamples:
			s, err := brokerwatch.DecodeSample(m.Payload)
			must(t, err)
			samples += len(s.Windows[0].Bundles)
		case topics.CPUReadings:
			r, err := brokerwatch.DecodeCPU(m.Payload)
			must(t, err)
			readings += len(r.Windows)
		case topics.DelayProbes:
			r, err := brokerwatch.DecodeDelay(m.Payload)
			if must(t, err); r.At > 0 {
				probes++
			}
		}
	}
	if samples == 0 || readings == 0 || probes == 0 {
		t.Errorf("decoded %d sampled bundles, %d CPU readings and %d probes, want some of each", samples, readings,
			probes)
	}
}
