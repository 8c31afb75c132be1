package harness

import (
	"archive/zip"
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"time"
)

//go:embed testdata/StuckTopics.java
var stuckTopicsSource []byte

// TopicFault is a state of a topic that operators have reported. A plugin produces the state, not the bug behind it.
type TopicFault string

// The faults of Stick.
const (
	LostRead         TopicFault = "LostRead"         // its dispatchers wait for reads that their cursors have dropped
	MissedRead       TopicFault = "MissedRead"       // its dispatchers, except for Key_Shared, start no further read
	EndlessRollover  TopicFault = "EndlessRollover"  // its writes queue
	Fence            TopicFault = "Fence"            // it disconnects its producers, and refuses new clients
	EndlessLoad      TopicFault = "EndlessLoad"      // it is closed, and does not load again
	PausedConnection TopicFault = "PausedConnection" // the broker stops reading from the connection of its producer
)

// FilterConf makes the brokers of a cluster with Options.Stuck filter entries: a subscription named "rejected" gets
// none, and those of one named "rescheduled" are postponed for ever.
func FilterConf() map[string]string {
	return map[string]string{"entryFilterNames": "by-subscription", "entryFiltersDirectory": "/plugin"}
}

// compileStuckPlugin is compilePlugin for Options.Stuck. It adds the archive that declares the entry filter.
func (c *Cluster) compileStuckPlugin(ctx context.Context) (map[string][]byte, error) {
	files, err := c.compilePlugin(ctx, "StuckTopics", stuckTopicsSource, "$Filter")
	if files == nil {
		return nil, err
	}
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	declaration, err := w.Create("META-INF/services/entry_filter.yml")
	if err == nil {
		_, err = io.WriteString(declaration, "name: by-subscription\nentryFilterClass: StuckTopics$Filter\n")
	}
	if err = errors.Join(err, w.Close()); err != nil {
		return nil, fmt.Errorf("packing the entry filter: %w", err)
	}
	files["/plugin/filter.nar"] = archive.Bytes()
	return files, nil
}

// Stick gives a fault to a topic that the broker has loaded. Nothing undoes it, so the cluster must come from
// Pool.Fresh. It needs Options.Stuck.
func (b *Broker) Stick(t testing.TB, topic string, fault TopicFault) {
	t.Helper()
	if !b.cluster.options.Stuck {
		t.Fatal("Stick needs a cluster with Options.Stuck")
	}
	if b.cluster.plugin == nil {
		t.Skip("stuck topics need a broker plugin, and the image's Java has no compiler")
	}
	plugin, err := new(net.Dialer).DialContext(t.Context(), "tcp", net.JoinHostPort(b.IP.String(), "8099"))
	if err != nil {
		t.Fatalf("reaching the plugin of %s: %v", b.Name, err)
	}
	defer plugin.Close()
	_, sent := fmt.Fprintln(plugin, fault, topic)
	limited := plugin.SetDeadline(time.Now().Add(time.Minute))
	answer, err := io.ReadAll(plugin)
	if err = errors.Join(sent, limited, err); err != nil || string(answer) != "ok" {
		t.Fatalf("%s of %s on %s: %s %v", fault, topic, b.Name, answer, err)
	}
}
