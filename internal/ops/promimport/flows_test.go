package promimport

import (
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/ops/promimport/promtest"
)

// withTotals gives b1 totals of so many messages per second before minute 10, in it, and afterwards.
func withTotals(before, during, after float64) *promtest.Server {
	s, total := twoBrokers(), promtest.Value(func(at int64) float64 {
		if at < minute(10) {
			return before
		} else if at < minute(11) {
			return during
		}
		return after
	})
	s.Add("pulsar_broker_throughput_in", total.Times(1000), at(1))
	s.Add("pulsar_broker_throughput_out", total.Times(2000), at(1))
	return s
}

func TestGapThatBeginsWithASurgeIsEstimated(t *testing.T) {
	s := withTotals(300, 600, 600)
	s.Bundle(at(1), "t/x"+whole, constant(200).Between(0, minute(10)))
	mustImport(t, s, halfHour()).expect(t, "0: "+steady+" t/x=b1:200", "10: "+steady+" t/x=b1:500")
}

func TestGapThatBeginsWithAMoveIsEstimated(t *testing.T) {
	s := withTotals(550, 300, 300)
	s.Bundle(at(1), "t/x"+whole, constant(200).Except(minute(10), minute(20)))
	s.Bundle(at(1), "t/y"+whole, constant(250).Between(0, minute(10)))
	s.Bundle(at(2), "t/y"+whole, constant(250).Between(minute(11), forever))
	r := mustImport(t, s, halfHour())
	r.expect(t, "0: "+steady+" t/x=b1:200 t/y=b1:250", "10: "+steady+" t/x=:200 t/y=:250",
		"11: "+steady+" t/x=b1:200 t/y=b2:250")
	r.says(t, "Warnings: \n")
}

// The totals trail the end of t/x, and then rise for another reason.
func TestTrafficWithoutABundleIsReported(t *testing.T) {
	s := withTotals(140, 140, 1000)
	s.Bundle(at(1), "t/x"+whole, constant(40).Between(0, minute(10)))
	r := mustImport(t, s, halfHour())
	r.expect(t, "0: "+steady+" t/x=b1:40", "11: "+steady+" t/x=:40", "13: "+steady)
	r.says(t, "For 18m in total, brokers had traffic that no bundle or topic series accounts for")
}

func TestMoveIsCountedAtEveryStep(t *testing.T) {
	for step := time.Minute; step <= 4*time.Minute; step += time.Minute {
		s, o := twoBrokers(), halfHour()
		o.Step = step
		s.Bundle(at(1), "t/y"+whole, constant(250).Between(0, minute(12)))
		s.Bundle(at(2), "t/y"+whole, constant(250).Between(minute(13), forever))
		if moved := mustImport(t, s, o).compare(t).Recorded.BundlesMoved; moved != 1 {
			t.Errorf("step %v: %d bundles moved", step, moved)
		}
	}
}

func TestGapJustAfterAMoveIsEstimated(t *testing.T) {
	s := withTotals(550, 550, 300)
	s.Bundle(at(1), "t/x"+whole, constant(200).Except(minute(11), minute(20)))
	s.Bundle(at(1), "t/y"+whole, constant(250).Between(0, minute(10)))
	s.Bundle(at(2), "t/y"+whole, constant(250).Between(minute(10), forever))
	mustImport(t, s, halfHour()).expect(t, "0: "+steady+" t/x=b1:200 t/y=b1:250", "10: "+steady+" t/x=b1:200 t/y=b2:250")
}
