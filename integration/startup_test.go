//go:build integration

package integration

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/topics/event"
)

// Each round starts two instances while the bundles of their topics are unloaded again and again.
func TestInstancesStartWhileTheirTopicsMove(t *testing.T) {
	full(t)
	for _, manager := range []harness.Manager{harness.Modular, harness.Extensible} {
		t.Run(manager.String(), func(t *testing.T) {
			c := pool.Get(t, harness.Options{Manager: manager, Brokers: 2})
			for range 6 {
				t.Run("round", func(t *testing.T) { startDuringMoves(t, c) })
			}
		})
	}
}

func startDuringMoves(t *testing.T, c *harness.Cluster) {
	instances := []*program{governRecorded(t, c, t.TempDir(), ""), governRecorded(t, c, t.TempDir(), "")}
	for range 6 {
		err := c.Do(t.Context(), http.MethodPut, "/admin/v2/namespaces/"+event.SystemNamespace+"/unload", nil)
		if err != nil { // a bundle can be between two owners
			t.Logf("unload: %.200v", err)
		}
		time.Sleep(200 * time.Millisecond)
	}
	harness.Eventually(t, time.Minute, "an instance leads", func(context.Context) error {
		logs := ""
		for _, p := range instances {
			_, log := p.text()
			logs += log
		}
		if strings.Contains(logs, "\nerror: ") {
			t.Fatal("an instance has exited")
		}
		if !strings.Contains(logs, "msg=cycle") {
			return errors.New("no cycle has run")
		}
		return nil
	})
}
