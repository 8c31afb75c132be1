package pulsar

import (
	"fmt"
	"net/http/httptest"
	"testing"
	"time"

	client "github.com/apache/pulsar-client-go/pulsar"
)

// This test also fails if a new client library changes the internals that lookupHosts relies on.
func TestLookupsSkipUnreachableHosts(t *testing.T) {
	var hosts []any
	for range 3 {
		server := httptest.NewTLSServer(nil) // untrusted, so connecting fails
		defer server.Close()
		hosts = append(hosts, server.Listener.Addr().String())
	}
	l, err := Open(Options{ServiceURL: fmt.Sprintf("pulsar+ssl://%s,%s,%s", hosts...),
		AdminURL: fmt.Sprint("https://", hosts[0]), OperationTimeout: 50 * time.Millisecond}) // one attempt per lookup
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for failures, want := range []int{3, 2, 1, 2} {
		fresh, err := l.newClient(nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []client.Client{l.client, fresh} {
			if got := resolverOf(c).GetAddressList(); len(got) != want {
				t.Errorf("after %d failures, lookups go to %v, want %d hosts", failures, got, want)
			}
		}
		l.closeClient(fresh)
		if _, err := l.client.TopicPartitions("topic"); err == nil {
			t.Fatal("a lookup succeeded without a broker")
		}
	}
	for _, host := range l.taps.hosts.all {
		newClientLogger(l.logger, l.taps).WithField("remote_addr", host).Info(lineReady)
	}
	if got := resolverOf(l.client).GetAddressList(); len(got) != 3 {
		t.Errorf("after all hosts have returned, lookups go to %v", got)
	}
	if n := len(l.taps.hosts.resolvers); n != 1 {
		t.Errorf("%d clients are tracked, want only the open one", n)
	}
}
