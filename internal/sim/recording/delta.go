package recording

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sort"
)

// sampleDelta is what changed since the previous sample of a file. The first one changes an empty sample.
type sampleDelta struct {
	RemovedBrokers []string  `avro:"removedBrokers"`
	Brokers        []Broker  `avro:"brokers"`
	RemovedBundles []string  `avro:"removedBundles"`
	Bundles        []Bundle  `avro:"bundles"`
	Rates          rates     `avro:"rates"`
	Policies       *Policies `avro:"policies"`
}

// rates holds the changed traffic of bundles. It makes up nearly all of a recording, and columns compress best.
type rates struct {
	Skip     []int     `avro:"skip"`
	MsgIn    []float32 `avro:"msgIn"`
	MsgOut   []float32 `avro:"msgOut"`
	BytesIn  []float32 `avro:"bytesIn"`
	BytesOut []float32 `avro:"bytesOut"`
}

func diffSamples(before, after *Sample) *sampleDelta {
	d := &sampleDelta{}
	d.RemovedBrokers = join(before.Brokers, after.Brokers, brokerID, func(old, now Broker) {
		if old != now {
			d.Brokers = append(d.Brokers, now)
		}
	})
	skip := 0
	d.RemovedBundles = join(before.Bundles, after.Bundles, bundleName, func(old, now Bundle) {
		if r, t := &d.Rates, now.Traffic; t != old.Traffic {
			r.Skip, skip = append(r.Skip, skip), 0
			r.MsgIn, r.MsgOut = append(r.MsgIn, t.MsgIn), append(r.MsgOut, t.MsgOut)
			r.BytesIn, r.BytesOut = append(r.BytesIn, t.BytesIn), append(r.BytesOut, t.BytesOut)
		} else {
			skip++
		}
		if old.Traffic = now.Traffic; old != now {
			d.Bundles = append(d.Bundles, now)
		}
	})
	if !reflect.DeepEqual(before.Policies, after.Policies) {
		d.Policies = &after.Policies
	}
	return d
}

// join visits each element of after with its predecessor in before, or a zero value, and returns the keys that only
// before has. Both lists are sorted by key.
func join[T any](before, after []T, key func(*T) string, visit func(old, now T)) (removed []string) {
	for i := range after {
		var old T
		for name := key(&after[i]); len(before) > 0 && key(&before[0]) <= name; before = before[1:] {
			if key(&before[0]) == name {
				old = before[0]
			} else {
				removed = append(removed, key(&before[0]))
			}
		}
		visit(old, after[i])
	}
	for i := range before {
		removed = append(removed, key(&before[i]))
	}
	return removed
}

// apply changes s in place.
func (d *sampleDelta) apply(s *Sample) error {
	if err := d.validate(); err != nil {
		return err
	}
	s.Brokers = upsert(s.Brokers, d.RemovedBrokers, d.Brokers, brokerID, func(old *Broker, now Broker) { *old = now })
	s.Bundles = upsert(s.Bundles, d.RemovedBundles, d.Bundles, bundleName, func(old *Bundle, now Bundle) {
		now.Traffic = old.Traffic
		*old = now
	})
	if len(s.Brokers)+len(s.Bundles) > maxItems {
		return fmt.Errorf("more than %d brokers and bundles", maxItems)
	}
	r, rest := &d.Rates, s.Bundles
	for i, skip := range r.Skip {
		if skip < 0 || skip >= len(rest) {
			return errors.New("rates of a bundle that does not exist")
		}
		rest[skip].Traffic = Traffic{r.MsgIn[i], r.MsgOut[i], r.BytesIn[i], r.BytesOut[i]}
		rest = rest[skip+1:]
	}
	if d.Policies != nil {
		s.Policies = *d.Policies
	}
	return nil
}

func (d *sampleDelta) validate() error {
	invalid := func(values ...float32) bool {
		return slices.ContainsFunc(values, func(x float32) bool { return sanitize(float64(x)) != x })
	}
	for _, column := range [][]float32{d.Rates.MsgIn, d.Rates.MsgOut, d.Rates.BytesIn, d.Rates.BytesOut} {
		if len(column) != len(d.Rates.Skip) || invalid(column...) {
			return errors.New("invalid bundle rates")
		}
	}
	for _, b := range d.Brokers {
		usages := []Usage{b.CPU, b.Memory, b.DirectMemory, b.BandwidthIn, b.BandwidthOut}
		if t := b.Traffic; invalid(t.MsgIn, t.MsgOut, t.BytesIn, t.BytesOut) ||
			slices.ContainsFunc(usages, func(u Usage) bool { return invalid(u.Usage, u.Limit) }) {
			return fmt.Errorf("invalid load of broker %q", b.ID)
		}
	}
	for _, b := range d.Bundles {
		if min(b.Topics, b.Producers, b.Consumers) < 0 {
			return fmt.Errorf("negative count in bundle %q", b.Name)
		}
	}
	return nil
}

// upsert removes, updates and adds elements of a list that is sorted by key.
func upsert[T any](list []T, removed []string, changed []T, key func(*T) string, update func(old *T, now T)) []T {
	if len(removed) > 0 {
		list = slices.DeleteFunc(list, func(x T) bool {
			_, gone := slices.BinarySearch(removed, key(&x))
			return gone
		})
	}
	sorted := len(list)
	for k := range changed {
		name := key(&changed[k])
		if i, found := sort.Find(sorted, func(i int) int { return cmp.Compare(name, key(&list[i])) }); found {
			update(&list[i], changed[k])
		} else {
			list = append(list, changed[k])
		}
	}
	if len(list) > sorted {
		sort.Slice(list, func(i, k int) bool { return key(&list[i]) < key(&list[k]) })
	}
	return list
}
