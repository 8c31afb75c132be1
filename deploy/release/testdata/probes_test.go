package connect_test

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/pulsar/prober"
	"github.com/ballast-lb/ballast/topics"
)

// rollback.sh adds this test to a release that probes brokers, whose own tests of stored formats omit that topic.
func TestProbesDecode(t *testing.T) {
	probes := 0
	for _, m := range storedBy(t, "e9ddb15a") {
		if m.Topic == topics.DelayProbes {
			r, err := prober.Decode(m.Payload)
			if must(t, err); r.At > 0 {
				probes++
			}
		}
	}
	if probes == 0 {
		t.Error("decoded no probe")
	}
}
