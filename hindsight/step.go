package hindsight

const (
	stepMinutes   = 4   // a new level stands alone once it spans this many minutes, including the current one
	stepExplained = 0.8 // a step explains this fraction of the variance of the brokers' shares
)

// lastStep returns the first minute after a step in the distribution of traffic, or 0 if there is none. An average
// across a step describes neither side, so a plan made from it would have to be corrected later.
func (b *history) lastStep() (step int) {
	n := len(b.minutes)
	if n <= stepMinutes {
		return 0
	}
	var totals, shares, explained [remembered]float64
	for t := range n {
		for i := range b.brokers {
			totals[t] += b.minutes[t].broker(i).Bytes()
		}
	}
	variance := 0.0
	for i := range b.brokers {
		mean, before := 0.0, 0.0
		for t := range n {
			shares[t] = b.minutes[t].broker(i).Bytes() / max(totals[t], 1)
			mean += shares[t] / float64(n)
		}
		for t := range n {
			if t > 0 {
				explained[t] += before * before * float64(n) / float64(t*(n-t))
			}
			deviation := shares[t] - mean
			before, variance = before+deviation, variance+deviation*deviation
		}
	}
	for t := range n {
		if explained[t] > explained[step] {
			step = t
		}
	}
	if n-step < 2 || exact(explained[step]) <= stepExplained*variance {
		return 0
	}
	return step
}
