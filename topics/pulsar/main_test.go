//go:build !integration

package pulsar

import (
	"testing"

	"go.uber.org/goleak"
)

// TestMain checks that no goroutine is left. On a real cluster that is TestNoGoroutineLeft: the library ends some late.
// The library leaves one behind when it closes a producer whose topic has vanished, and nothing can end it.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		goleak.IgnoreTopFunction("github.com/apache/pulsar-client-go/pulsar.(*partitionProducer).runEventsLoop.func1"))
}
