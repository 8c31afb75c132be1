//go:build integration

package integration

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/campaign"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
)

// shortestRun is how long clients are watched after a fault at least, in case they are disturbed again.
const shortestRun = time.Minute

// Ballast and Pulsar alone meet the same situations, each time on a new cluster. A subtest, such as link-1-Ballast, is
// one run. Its figure is the total time for which the p99 latency of all messages, from when they were due until their
// receipt or delivery, was 1s or more, both in that second and over the last five. One bundle's pause of 2s can
// therefore count as 0s. Clients have recovered once they have not waited for linkWell.
//
// `make measure GROUP=Campaign` plays the runs that are missing, and sums them up. With RUN, nothing is added to that.
func TestCampaign(t *testing.T) {
	full(t)
	stages := map[string]func(*testing.T, campaign.Run) scene{campaign.Link: stageFullLink, campaign.CPU: stageCPUSurge,
		campaign.Crash: stageCrash, campaign.Stuck: stageStuckSubscription, campaign.Restart: stageRollingRestart}
	for _, pair := range campaign.Pairs() {
		for _, run := range pair.Runs() {
			t.Run(run.String(), func(t *testing.T) {
				s := stages[run.Situation](t, run)
				s.measure(t)
				s.audit(t)
				if s.arose != nil && !s.arose() && !t.Failed() {
					t.Skip("the situation did not arise, so the run measures nothing")
				}
			})
		}
	}
}

// scene is a cluster with its clients and its balancer, just before a situation.
type scene struct {
	load      *traffic.Run // on a schedule
	instances []*program   // of Ballast, which must keep running

	begin   func()      // causes the situation; the limit for a recovery counts from its return
	settled func() bool // is asked every second whether the run may end before the limit; nil = yes
	end     func()      // removes what would hold up the audit; nil = nothing
	arose   func() bool // whether begin has really caused the situation; nil = yes
}

// measure plays the situation. It reports its figures even if the test fails meanwhile.
func (s scene) measure(t *testing.T) {
	awaitPrompt(t, s.load)
	m, host, recovered := &waitMeter{last: time.Now()}, harness.ReadHostCPU(t), false
	stop := background(t, func(ctx context.Context) { m.run(ctx, t, s.load) })
	defer func() {
		stop()
		harness.Figure(t, campaign.WaitedFigure, seconds(m.waited))
		harness.Figure(t, campaign.RecoveredFigure, recovered)
		harness.Figure(t, campaign.IdleFigure, fmt.Sprintf("%.1f", 100*harness.ReadHostCPU(t).IdleSince(host)))
	}()
	s.begin()
	for begun := time.Now(); ; {
		time.Sleep(time.Second)
		settled := s.settled == nil || s.settled()
		elapsed, well := time.Since(begun), m.well()
		recovered = well >= linkWell
		if recovered && (settled && elapsed >= shortestRun || elapsed >= campaign.Limit) || elapsed-well > campaign.Limit {
			return
		}
	}
}

// audit fails if Ballast has exited, or if an acknowledged message is lost.
func (s scene) audit(t *testing.T) {
	for _, p := range s.instances {
		select {
		case <-p.done:
			t.Errorf("an instance of Ballast has exited: %v", p.err)
		default:
		}
	}
	if s.end != nil {
		s.end()
	}
	report := s.load.Stop(t)
	t.Log(report)
	harness.Figure(t, campaign.LostFigure, report.Sum().Lost())
	if err := report.LossErr(); err != nil {
		t.Error(err)
	}
}
