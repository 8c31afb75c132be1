//go:build integration

package integration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
)

const sessionKey = "metadataStoreSessionTimeoutMillis"

// What the settings of docs/crashes.md gain and cost, without Ballast. Two Modular followers, with the default session
// timeout and the recommended one, have each fault at the same time. Each serves Go and Java clients with default
// settings, with one changed setting, and with all three. Any subtest can be selected. Results depend on where a fault
// falls in the clients' keep-alive periods, so use -count.
func TestCrashSettings(t *testing.T) {
	full(t)
	o := crashSettingsOptions(harness.Modular)
	o.Brokers = 1
	c := pool.Fresh(t, o)
	r := startReconnectRig(t, c, c.Brokers()[0], clientSettings, map[string]*harness.Broker{
		"30s session": c.AddBroker(t, nil), "15s session": c.AddBroker(t, map[string]string{sessionKey: "15000"})})

	t.Run("crash", func(t *testing.T) {
		r.measure(t, func() { r.each(t, (*harness.Broker).Crash) })
		r.each(t, (*harness.Broker).Revive)
	})
	t.Run("lost-host", func(t *testing.T) {
		var undo []func()
		r.measure(t, func() {
			for _, b := range r.victims {
				undo = append(undo, b.Isolate(t))
			}
			r.each(t, (*harness.Broker).Crash)
		})
		for _, f := range undo {
			f()
		}
		r.each(t, (*harness.Broker).Revive)
	})
	// The price: a pause that a default broker and its default clients outlast.
	t.Run("pause-18s", func(t *testing.T) {
		r.measure(t, func() {
			r.each(t, (*harness.Broker).Pause)
			time.Sleep(18 * time.Second)
			r.each(t, (*harness.Broker).Start)
		})
	})
	t.Run("session", r.pauseUntilExpiry)
}

// The followers of an Extensible cluster reconnect to its channel with the backoff of a client.
func TestCrashSettingsOfExtensibleLeaders(t *testing.T) {
	full(t)
	for name, nanos := range map[string]string{"default": "", "2s-backoff": "2000000000"} {
		t.Run(name, func(t *testing.T) {
			o := crashSettingsOptions(harness.Extensible)
			if nanos != "" {
				o.Conf["brokerClient_maxBackoffIntervalNanos"] = nanos
			}
			c := pool.Fresh(t, o)
			leader, followers := pulsarRoles(t, c)
			r := startReconnectRig(t, c, followers[0], []clientSetting{clientSettings[0], recommendedClient},
				map[string]*harness.Broker{"leader": leader})
			r.measure(t, func() { leader.Crash(t) })
		})
	}
}

func crashSettingsOptions(m harness.Manager) harness.Options {
	return harness.Options{Manager: m, Supervised: true, Conf: map[string]string{sessionKey: "30000",
		"loadBalancerSheddingEnabled": "false", "loadBalancerAutoBundleSplitEnabled": "false"}}
}

// pauseUntilExpiry finds the shortest pause that costs each victim its session.
func (r *reconnectRig) pauseUntilExpiry(t *testing.T) {
	r.each(t, (*harness.Broker).Pause)
	begun, lost := time.Now(), map[string]time.Duration{}
	harness.Eventually(t, time.Minute, "the sessions expire", func(ctx context.Context) error {
		registered, err := r.c.Registry(ctx)
		for name, b := range r.victims {
			if err == nil && lost[name] == 0 && !slices.Contains(registered, b.ID) {
				lost[name] = time.Since(begun)
				harness.Figure(t, name+": pause that ends it, s", seconds(lost[name]))
			}
		}
		if len(lost) < len(r.victims) {
			return errors.Join(err, fmt.Errorf("%v are registered", registered))
		}
		return nil
	})
	if lost["15s session"] >= lost["30s session"] {
		t.Errorf("the shorter session did not expire first: %v", lost)
	}
}
