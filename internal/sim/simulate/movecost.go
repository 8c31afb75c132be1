package simulate

import "slices"

// recoverySeconds is the time over which a new owner pays for a move.
const recoverySeconds = 10

// surcharge is CPU that a broker spends on a bundle it has just received.
type surcharge struct {
	until int64   // Unix ms
	cpu   float64 // percent of a core
}

// chargeMove makes the broker pay for loading a bundle's topics and for the traffic its clients catch up on.
func (b *broker) chargeMove(x *bundle) {
	k := b.c.cfg.Cost
	demand := x.demand(b.c.Elapsed())
	cpu, in, out := b.work(demand)
	if seconds := k.MoveBacklog.Seconds(); k.BacklogShows {
		x.counted.add(&demand, seconds)
		x.total.add(&demand, seconds)
		b.in += float64((in - b.Background.InKbit) * seconds)
		b.out += float64((out - b.Background.OutKbit) * seconds)
	}
	total := float64(100*k.MoveCPUPerTopic.Seconds()*float64(len(x.topics))) +
		float64((cpu-b.Background.CPU)*k.MoveBacklog.Seconds())
	b.cpu += total
	b.surcharges = slices.DeleteFunc(b.surcharges, func(s surcharge) bool { return s.until <= b.c.now })
	b.surcharges = append(b.surcharges, surcharge{b.c.now + 1000*recoverySeconds, total / recoverySeconds})
}

// moveCPU is the CPU that recent moves cost the broker now, in percent of a core.
func (b *broker) moveCPU() (cpu float64) {
	for _, s := range b.surcharges {
		if s.until > b.c.now {
			cpu += s.cpu
		}
	}
	return cpu
}
