package hindsight

// lastResortMargin is how far below the limit a last resort brings an overloaded broker, so that noise does not
// overload it again.
const lastResortMargin = 0.05

// useLastResorts relieves the brokers that are still overloaded by moves to flapping brokers, and by no more moves than
// that takes: those brokers may leave again.
func (p *planner) useLastResorts(brokers []int32) {
	open := func(open bool) {
		for _, i := range p.lastResorts {
			p.closed[i] = !open
		}
	}
	above := func(broker int32, limit float64) bool {
		return p.utilization(int(broker), p.outlooks[0].brokers[broker]) > limit
	}
	if len(p.lastResorts) == 0 {
		return
	}
	open(true)
	defer open(false)
	for _, from := range brokers {
		if !above(from, p.scale.Threshold) || p.utilization(int(from), p.latest().broker(int(from))) <= p.scale.Threshold {
			continue // a forecast alone is not enough
		}
		for above(from, p.scale.Threshold-lastResortMargin) {
			m, ok := p.bestRelief(from, p.reliefPrice(from), true)
			if !ok {
				break
			}
			m.utilization, _ = p.threat(from)
			m.why = forOverload
			if p.do(m); p.scale.Estimate(int(from), p.carried[from]).Low <= p.scale.Threshold-lastResortMargin {
				break // that may be enough, which the next readings will show
			}
		}
	}
}
