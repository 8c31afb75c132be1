package connect_test

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/pulsar/sampler"
	"github.com/ballast-lb/ballast/topics"
)

// rollback.sh adds this test to the last release, whose own tests of stored formats omit these two topics.
func TestSamplesAndReadingsDecode(t *testing.T) {
	samples, readings := 0, 0
	for _, m := range storedBy(t, "e9ddb15a") {
		switch m.Topic {
		case topics.TrafficSamples:
			s, err := sampler.Decode(m.Payload)
			must(t, err)
			samples += len(s.Windows[0].Bundles)
		case topics.CPUReadings:
			r, err := sampler.DecodeCPU(m.Payload)
			must(t, err)
			readings += len(r.Windows)
		}
	}
	if samples == 0 || readings == 0 {
		t.Errorf("decoded %d sampled bundles and %d CPU readings, want some of each", samples, readings)
	}
}
