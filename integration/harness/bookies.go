package harness

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	tc "github.com/testcontainers/testcontainers-go"
)

const bookieScript = `bin/apply-config-from-env.py conf/bookkeeper.conf && exec bin/pulsar bookie`

// quorumConf restores Pulsar's default replication if there are enough bookies for it.
func quorumConf(bookies int) map[string]string {
	if bookies < 2 {
		return nil
	}
	return map[string]string{
		"managedLedgerDefaultEnsembleSize": "2",
		"managedLedgerDefaultWriteQuorum":  "2",
		"managedLedgerDefaultAckQuorum":    "2",
	}
}

// bookieName names an element of Cluster.bookies.
func bookieName(i int) string { return fmt.Sprintf("bookie-%d", i+2) }

// startBookies starts all bookies but the first, whose environment they get, and waits until they are registered.
func (c *Cluster) startBookies(ctx context.Context, first map[string]string) error {
	for i := range c.options.Bookies - 1 {
		ip, env := address(c.subnet, bookieAddress+i), maps.Clone(first)
		env["metadataServiceUri"] = "metadata-store:zk:" + c.ZooKeeper()
		env["PULSAR_PREFIX_advertisedAddress"] = ip.String()
		bookie, err := tc.Run(ctx, c.image, request(c.network, bookieName(i), ip, env, bookieScript)...)
		if bookie != nil {
			c.bookies = append(c.bookies, bookie)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", bookieName(i), err)
		}
	}
	for i, bookie := range c.bookies {
		node := fmt.Sprintf("/ledgers/available/%s:", address(c.subnet, bookieAddress+i))
		err := awaitUp(ctx, bookie, func(ctx context.Context) error { return c.registered(ctx, node) })
		if err != nil {
			return fmt.Errorf("%s: %w\n%s", bookieName(i), err, tail(c.containerLog(ctx, bookie), 20))
		}
	}
	return nil
}

// SlowOneBookie makes the writes to the last of several bookies take up to stall, until undo is called or the test
// ends. The bookie stays registered, and brokers keep writing to it, if stall is at most 5s.
func (c *Cluster) SlowOneBookie(t testing.TB, stall time.Duration) (undo func()) {
	t.Helper()
	if len(c.bookies) == 0 {
		t.Fatal("this fault needs a cluster with Options.Bookies above 1")
	}
	const run = 300 * time.Millisecond // enough for the writes that have queued
	return c.stallBookie(t, c.bookies[len(c.bookies)-1], stall, run)
}
