package connect_test

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestNewLeaderRereadsAntiAffinityGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMock(3, 300, 300)
		first := m.govern(t, "leader")
		time.Sleep(time.Second)
		second := m.govern(t, "standby")
		second.observe(t, time.Minute)
		second.take()
		_ = first.stop() // its error is the cancellation
		time.Sleep(15 * time.Second)
		if n := second.take()["antiAffinity"]; n < 300 || n > 320 {
			t.Errorf("the new leader read %d groups, want each of 300 once", n)
		}
	})
}
