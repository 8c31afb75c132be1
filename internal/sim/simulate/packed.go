package simulate

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/ballast-lb/ballast/topics/event"
)

// Once Ballast has taken over, brokers report all their bundles, and the JSON of those reports would take a fifth of a
// large run. Packed reports hold the same values. They never leave the process.
const (
	packedMark  = 0x00 // the first byte; no JSON document starts with it
	packedWords = 9    // of 8 bytes for each bundle, before its name
)

// PackTopBundles makes brokers publish their top bundles in a form that only the returned function can decode. It
// decodes Pulsar's JSON too.
func (e *Embedded) PackTopBundles() func([]byte) (event.TopBundlesLoadData, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.c.packsTop = true
	return unpackTop
}

func packTop(top []event.BundleLoad) []byte {
	size := 1
	for i := range top {
		size += 8*packedWords + len(top[i].BundleName)
	}
	out := append(make([]byte, 0, size+binary.MaxVarintLen32), packedMark)
	out = binary.AppendUvarint(out, uint64(len(top)))
	for i := range top {
		s, name := &top[i].Stats, top[i].BundleName
		for _, word := range [packedWords]uint64{math.Float64bits(s.MsgRateIn), math.Float64bits(s.MsgThroughputIn),
			math.Float64bits(s.MsgRateOut), math.Float64bits(s.MsgThroughputOut), uint64(s.ConsumerCount),
			uint64(s.ProducerCount), uint64(s.Topics), uint64(s.CacheSize), uint64(len(name))} {
			out = binary.LittleEndian.AppendUint64(out, word)
		}
		out = append(out, name...)
	}
	return out
}

var errPacked = errors.New("malformed packed report")

func unpackTop(payload []byte) (d event.TopBundlesLoadData, err error) {
	if len(payload) == 0 || payload[0] != packedMark {
		return event.Decode[event.TopBundlesLoadData](payload)
	}
	count, n := binary.Uvarint(payload[1:])
	if n <= 0 || count > uint64(len(payload)) {
		return d, errPacked
	}
	rest, top := payload[1+n:], make([]event.BundleLoad, count)
	word := func(i int) uint64 { return binary.LittleEndian.Uint64(rest[8*i:]) }
	for i := range top {
		if len(rest) < 8*packedWords || word(8) > uint64(len(rest)-8*packedWords) {
			return d, errPacked
		}
		end := 8*packedWords + word(8)
		top[i] = event.BundleLoad{BundleName: string(rest[8*packedWords : end]), Stats: event.NamespaceBundleStats{
			MsgRateIn: math.Float64frombits(word(0)), MsgThroughputIn: math.Float64frombits(word(1)),
			MsgRateOut: math.Float64frombits(word(2)), MsgThroughputOut: math.Float64frombits(word(3)),
			ConsumerCount: int32(word(4)), ProducerCount: int32(word(5)), Topics: int64(word(6)), CacheSize: int64(word(7))}}
		rest = rest[end:]
	}
	return event.TopBundlesLoadData{TopBundlesLoadData: top}, nil
}
