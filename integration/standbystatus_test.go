//go:build integration

package integration

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/controlplane"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/internal/status"
)

// A standby that starts while the leader is idle shows the same status as the leader and ballast brokers.
func TestStandbyDashboard(t *testing.T) {
	full(t)
	for _, manager := range []harness.Manager{harness.Extensible, harness.Modular} {
		t.Run(manager.String(), func(t *testing.T) {
			w := startProduction(t, standard(manager))
			govern := func() (address string) {
				address = controlplane.FreeAddress(t)
				start(t, w.c, "run", "--mode", "govern", "--take-over", "--set", "ballastHttpListenAddress="+address)
				return address
			}
			leader := govern()
			awaitStatus(t, leader, func(n status.Now) bool { return n.State == "even" && n.Moved.Bundles > 0 })
			standby, started := govern(), time.Now()
			awaitStatus(t, standby, func(n status.Now) bool {
				want := awaitStatus(t, leader, func(status.Now) bool { return true })
				return n.Leader == want.Instance && n.State == "even" && want.State == "even" && n.Moved == want.Moved &&
					math.Abs(n.MaxMean-want.MaxMean) < 0.05 && n.Recommended != nil
			})
			harness.Figure(t, "the standby agrees after, s", seconds(time.Since(started)))
			harness.Eventually(t, 2*time.Minute, "ballast brokers agrees", func(context.Context) error {
				if stdout, stderr, _ := run(t, w.c, "brokers"); !strings.HasPrefix(stdout, "Balanced:") {
					time.Sleep(5 * time.Second)
					return errors.New(stdout + stderr)
				}
				return nil
			})
			w.stop(t)
		})
	}
}

// awaitStatus polls a dashboard until its status is accepted, and logs each verdict that is not.
func awaitStatus(t *testing.T, address string, accept func(status.Now) bool) (now status.Now) {
	t.Helper()
	harness.Eventually(t, 2*time.Minute, "the expected status at "+address, func(context.Context) error {
		time.Sleep(time.Second)
		response, err := http.Get("http://" + address + "/api/v1/now")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		previous := now.Verdict
		now = status.Now{}
		if err := json.NewDecoder(response.Body).Decode(&now); err != nil || accept(now) {
			return err
		}
		if now.Verdict != previous {
			t.Logf("%s: %s", address, now.Verdict)
		}
		return fmt.Errorf("the status is %+v", now)
	})
	return now
}
