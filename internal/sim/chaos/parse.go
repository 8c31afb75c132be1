package chaos

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// The limits of a written schedule.
const (
	maxDuration = 3 * time.Hour
	maxBrokers  = 100
	maxSize     = 10 // of traffic, as a multiple of a capacity
	maxCores    = 1024
	maxMbit     = 1e6
	maxQuorum   = 3
)

// Parse reads a schedule as Encode writes it. One that has nothing but a seed and Breaks is drawn from the seed.
func Parse(text []byte) (Schedule, error) {
	var s Schedule
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	switch err := decoder.Decode(&s); {
	case errors.Is(err, io.EOF):
		return s, errors.New(`the schedule is empty: write at least "seed: 1"`)
	case err != nil && strings.Contains(err.Error(), "time.Duration"):
		return s, fmt.Errorf("read the schedule: %w\nduration, at, for and linkQueue need a unit, as in 90s", err)
	case err != nil:
		return s, fmt.Errorf("read the schedule: %w", err)
	case decoder.Decode(new(yaml.Node)) == nil:
		return s, errors.New("the file has several documents: put each schedule in a file of its own")
	}
	if reflect.DeepEqual(s, Schedule{Seed: s.Seed, Breaks: s.Breaks}) {
		drawn := Draw(s.Seed)
		drawn.Breaks = s.Breaks
		s = drawn
	}
	return s, s.check()
}

// problems collects what is wrong with a schedule.
type problems []error

func (p *problems) demand(holds bool, format string, args ...any) {
	if !holds {
		*p = append(*p, fmt.Errorf(format, args...))
	}
}

// within demands a number that is positive and not above a limit.
func (p *problems) within(field string, value, most float64) {
	p.demand(value > 0 && value <= most, "%s is %v: use more than 0 and at most %v", field, value, most)
}

// check returns everything that is wrong with a schedule.
func (s Schedule) check() error {
	var p problems
	p.demand(s.Duration > 0 && s.Duration <= maxDuration, "duration is %v: use more than 0s and at most %v", s.Duration,
		maxDuration)
	s.Cluster.check(&p)
	for _, name := range s.Breaks {
		p.demand(slices.Contains(Checks(), name), "breaks has %q: use some of %s", name, strings.Join(Checks(), ", "))
	}
	for i, e := range s.Events {
		if kindOf(e) == nil {
			p.demand(false, "the event at %v has the kind %q: use one of %s", e.At, e.Kind, kindNames())
			break
		}
		s.checkEvent(&p, e, s.Events[:i])
	}
	return errors.Join(p...)
}

func (c Cluster) check(p *problems) {
	n := len(c.Brokers)
	p.demand(c.Manager == Modular || c.Manager == Extensible, "manager is %q: use %s or %s", c.Manager, Modular,
		Extensible)
	p.within("utilization", c.Utilization, maxSize)
	p.demand(n >= 2 && n <= maxBrokers, "brokers has %d entries: list 2 to %d", n, maxBrokers)
	p.demand(!c.Policies || n >= policyBrokers, "policies need at least %d brokers", policyBrokers)
	p.demand(c.LinkQueue >= 0, "linkQueue is %v: use 0s or more", c.LinkQueue)
	p.demand(c.Quorum >= 0 && c.Quorum <= maxQuorum, "quorum is %d: use 1 to %d", c.Quorum, maxQuorum)
	if c.ReportedMbit != 0 {
		p.within("reportedMbit", c.ReportedMbit, maxMbit)
	}
	for _, team := range c.Fragile {
		p.demand(team >= 1 && team <= n, "fragile has the team %d: use 1 to %d", team, n)
	}
	for i, b := range c.Brokers {
		p.within(fmt.Sprintf("cores of broker %d", i+1), b.Cores, maxCores)
		p.within(fmt.Sprintf("linkMbit of broker %d", i+1), b.LinkMbit, maxMbit)
	}
}

func (s Schedule) checkEvent(p *problems, e Event, earlier []Event) {
	k, name, brokers := kindOf(e), fmt.Sprintf("the %s at %v", e.Kind, e.At), len(s.Cluster.Brokers)
	p.demand(e.At >= 0 && e.At <= s.Duration, "%s is outside the run: use an at from 0s to %v", name, s.Duration)
	if k.hasBroker() {
		p.demand(e.Broker >= 1 && e.Broker <= brokers, "%s has the broker %d: use 1 to %d", name, e.Broker, brokers)
	} else {
		p.demand(e.Broker == 0, "%s has the broker %d, but takes none: remove it", name, e.Broker)
	}
	switch {
	case k.size == span{}:
		p.demand(e.Size == 0, "%s has the size %v, but takes none: remove it", name, e.Size)
	case e.Size == 0:
		p.demand(false, "%s needs a size", name)
	case k.size.high <= 1: // a part of what there is
		p.within("the size of "+name, e.Size, 1)
	default:
		p.within("the size of "+name, e.Size, maxSize)
	}
	if k.seconds == (span{}) {
		p.demand(e.For == 0, "%s has a for of %v, but takes none: remove it", name, e.For)
	} else {
		p.demand(e.For > 0 && e.For <= maxDuration, "%s has a for of %v: use more than 0s and at most %v", name, e.For,
			maxDuration)
	}
	p.demand(len(earlier) == 0 || earlier[len(earlier)-1].At <= e.At, "%s is out of order: sort the events by at", name)
	p.demand(!slices.ContainsFunc(earlier, e.collides), "%s needs %s, which an earlier event occupies", name,
		e.occupies())
}
