//go:build integration

package integration

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
)

// application is a partitioned topic in its own namespace, with a Java client that produces and consumes.
type application struct {
	name         string
	subscription string // its type
	consumers    int
	homes        []int   // the broker of each bundle
	perBundle    int     // partitions
	weight       float64 // of a bundle's calm traffic
	size         int     // bytes of a message
	group        int     // messages that are due together

	unbatched     bool
	transactional bool // it can use transactions

	harness.Partitioned
}

// The applications, by name.
const (
	ordersApp    = "orders"
	clicksApp    = "clicks"
	jobsApp      = "jobs"
	sessionsApp  = "sessions"
	paymentsApp  = "payments"
	telemetryApp = "telemetry"
	perfApp      = "perf" // pulsar-perf provides nearly all its traffic
)

// newApplications gives each broker 11 busy bundles. Large messages keep the host's CPU idle. The three applications
// with four partitions have small ones, so that a consumer's receiver queue fills within seconds. Their first two
// partitions share a broker.
func newApplications() []*application {
	const large, small, batch = 16_000, 400, 40
	spread := []int{0, 1, 2, 0, 1, 2, 0, 1, 2}
	return []*application{
		{name: ordersApp, subscription: "Failover", consumers: 2, homes: spread, perBundle: 2, weight: 1,
			size: large, group: 1},
		{name: clicksApp, subscription: "Shared", consumers: 2, homes: spread, perBundle: 2, weight: 1,
			size: large, group: 1},
		{name: jobsApp, subscription: "Shared", consumers: 1, homes: []int{1, 1, 0, 2}, perBundle: 1, weight: 1,
			size: small, group: batch},
		{name: sessionsApp, subscription: "Key_Shared", consumers: 2, homes: []int{2, 2, 0, 1}, perBundle: 1, weight: 1,
			size: small, group: batch},
		{name: paymentsApp, subscription: "Failover", consumers: 1, homes: []int{0, 0, 1, 2}, perBundle: 1, weight: 1,
			size: small, group: batch, transactional: true},
		{name: telemetryApp, subscription: "Shared", consumers: 1, homes: spread, perBundle: 1, weight: 0.02,
			size: 2000, group: 10, unbatched: true},
		{name: perfApp, subscription: "Shared", consumers: 1, homes: spread[:3], perBundle: 1, weight: 0.1,
			size: large, group: 1},
	}
}

// cost is the bits that a broker sends for one message: to two bookies and the consumer, with all headers.
func (a *application) cost() float64 {
	const copies, messageHeader, entryHeader, packetHeaders = 3, 20, 130, 1.04
	perEntry := float64(a.group)
	if a.unbatched {
		perEntry = 1
	}
	return 8 * copies * packetHeaders * (float64(a.size) + messageHeader + entryHeader/perEntry)
}

// partitionReport is what the clients know about a partition. Counts are of messages.
type partitionReport struct {
	Broker      string // the address that its producer was last connected to
	WaitMillis  int64  // the longest since the last report, including the messages that still wait
	Outstanding int    // due, but not yet both confirmed and received
	Held        int    // scheduled for later, or in an open transaction
	Undelivered int    // acknowledged or committed, but not yet received
	Received    int
	Foreign     int // received from pulsar-perf
	Failed      int // sends, including those whose commit failed
}

// applicationClients controls testdata/javaclient/Applications.java, which describes the commands.
type applicationClients struct {
	conn    net.Conn
	answers *bufio.Reader
}

// startApplicationClients returns when every application is connected. They send nothing yet.
func startApplicationClients(t *testing.T, c *harness.Cluster, dir string, all []*application) *applicationClients {
	t.Helper()
	conn := startJavaServer(t, c, dir, "testdata/javaclient/Applications.java")
	t.Cleanup(func() { conn.Close() })
	clients := &applicationClients{conn: conn, answers: bufio.NewReader(conn)}
	for _, a := range all {
		clients.do(t, "open", a.name, a.Topic, a.subscription, a.consumers, a.size, a.group, !a.unbatched,
			a.transactional, strings.Join(a.Partitions, " "))
	}
	clients.do(t, "start")
	return clients
}

// do executes a command, and returns the answer.
func (c *applicationClients) do(t *testing.T, words ...any) []byte {
	t.Helper()
	if err := c.conn.SetDeadline(time.Now().Add(5 * time.Minute)); err != nil {
		t.Fatal(err)
	}
	if _, err := fmt.Fprintln(c.conn, words...); err != nil {
		t.Fatalf("sending %q to the Java clients (see java.log): %v", words[0], err)
	}
	answer, err := c.answers.ReadBytes('\n')
	if err != nil {
		t.Fatalf("the Java clients did not answer %q (see java.log): %v", words[0], err)
	}
	return answer
}

// report returns the partitions in the order of their applications.
func (c *applicationClients) report(t *testing.T) (partitions []partitionReport) {
	t.Helper()
	if err := json.Unmarshal(c.do(t, "report"), &partitions); err != nil {
		t.Fatalf("decoding the report of the Java clients: %v", err)
	}
	return partitions
}

// setPolicy sets a policy of an application's namespace, such as "retention".
func (a *application) setPolicy(t *testing.T, c *harness.Cluster, name string, policy any) {
	t.Helper()
	a.request(t, c, "POST", "/admin/v2/namespaces/"+a.Namespace+"/"+name, policy)
}

func (a *application) removePolicy(t *testing.T, c *harness.Cluster, name string) {
	t.Helper()
	a.request(t, c, "DELETE", "/admin/v2/namespaces/"+a.Namespace+"/"+name, nil)
}

// rewind resets the subscription to the first message that was published after a time.
func (a *application) rewind(t *testing.T, c *harness.Cluster, to time.Time) {
	t.Helper()
	path := fmt.Sprintf("%s/subscription/main/resetcursor/%d", adminPathOf(a.Topic), to.UnixMilli())
	a.request(t, c, "POST", path, nil)
}

func (a *application) request(t *testing.T, c *harness.Cluster, method, path string, body any) {
	t.Helper()
	harness.Eventually(t, time.Minute, "administering "+a.name, func(ctx context.Context) error {
		return c.Do(ctx, method, path, body)
	})
}

func adminPathOf(topic string) string { return "/admin/v2/" + strings.Replace(topic, "://", "/", 1) }
