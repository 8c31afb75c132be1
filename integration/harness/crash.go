package harness

import (
	"context"
	"testing"
)

// supervisedScript keeps a container and its address when the broker's process dies, as a pod or a host does.
const supervisedScript = `bin/apply-config-from-env.py conf/broker.conf || exit 1
trap 'kill $!; wait; exit' TERM
while :; do
  bin/pulsar broker &
  echo $! >/tmp/broker.pid
  wait
  until rm /tmp/revive 2>/dev/null; do sleep 0.2; done
done`

// Crash kills the broker's process, after which its ports refuse connections. It needs Options.Supervised.
func (b *Broker) Crash(t testing.TB) {
	t.Helper()
	b.must(t, Down, func(ctx context.Context) error { return shell(ctx, b.container, "kill -9 $(cat /tmp/broker.pid)") })
}

// Revive starts a crashed broker at once, even if it is still registered, and waits until it is ready.
func (b *Broker) Revive(t testing.TB) {
	t.Helper()
	err := shell(t.Context(), b.container, "touch /tmp/revive")
	if err == nil {
		err = b.awaitReady(t.Context())
	}
	if err == nil {
		err = b.cluster.awaitRegistry(t.Context())
	}
	if err != nil {
		t.Fatalf("reviving %s: %v", b.Name, err)
	}
}
