package hindsight

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

// The peak memory is part of the stored state, so it is bounded: about 6 kB of JSON for a cluster of any size.
const (
	maxPeaks    = 8
	maxSurges   = 48 // bundles per peak
	surgeBytes  = 4 + 2*figures
	surgeFactor = 1.3              // times its baseline: a bundle is part of a peak
	peakLife    = 25 * time.Hour   // a daily peak is still known when it returns
	peakGap     = 15 * time.Minute // after this long, the same bundles peaking again is a recurrence
)

// peak is a set of bundles that surged together while a broker was near overload.
type peak struct {
	At    int64 `json:"at"`    // last seen, Unix ms
	Times int   `json:"times"` // separate occurrences
	// Surges has, per bundle, the CRC-32 of its name and the upper 16 bits of each float32 rate, big-endian.
	Surges []byte `json:"surges"`
}

// surge is a bundle's traffic during a peak.
type surge struct {
	bundle  int32
	traffic loadmodel.Traffic
}

func nameHash(name string) uint32 { return crc32.ChecksumIEEE([]byte(name)) }

// decodePeaks finds the bundles of each peak. Those that were split or deleted drop out.
func decodePeaks(peaks []peak, names []string) [][]surge {
	if len(peaks) == 0 {
		return nil
	}
	type entry struct {
		peak  int
		rates [figures]float32
	}
	wanted := map[uint32][]entry{}
	for k, p := range peaks {
		for data := p.Surges; len(data) >= surgeBytes; data = data[surgeBytes:] {
			e, hash := entry{peak: k}, binary.BigEndian.Uint32(data)
			for f := range e.rates {
				e.rates[f] = math.Float32frombits(uint32(binary.BigEndian.Uint16(data[4+2*f:])) << 16)
			}
			wanted[hash] = append(wanted[hash], e)
		}
	}
	out := make([][]surge, len(peaks))
	for i, name := range names {
		for _, e := range wanted[nameHash(name)] {
			out[e.peak] = append(out[e.peak], surge{int32(i), trafficOf(e.rates[:])})
		}
	}
	return out
}

func (b *history) encodePeak(surges []surge) (data []byte) {
	for _, s := range surges {
		data = binary.BigEndian.AppendUint32(data, nameHash(b.names[s.bundle]))
		for _, rate := range ratesOf(s.traffic) {
			data = binary.BigEndian.AppendUint16(data, uint16(math.Float32bits(rate)>>16))
		}
	}
	return data
}

// rise is how far a surge is above its bundle's baseline, in bytes/s.
func (b *history) rise(s surge) float64 {
	return max(0, s.traffic.Bytes()-b.traffic(b.baseline.cost, s.bundle).Bytes())
}

// surging returns the bundles furthest above their baseline in a minute.
func (a *projection) surging(m *minute) (surges []surge) {
	for i := range int32(len(a.names)) {
		if t := a.traffic(m.cost, i); t.Bytes() > surgeFactor*a.traffic(a.baseline.cost, i).Bytes() {
			surges = append(surges, surge{i, t})
		}
	}
	slices.SortFunc(surges, func(x, y surge) int {
		return cmp.Or(cmp.Compare(a.rise(y), a.rise(x)), strings.Compare(a.names[x.bundle], a.names[y.bundle]))
	})
	return surges[:min(len(surges), maxSurges)]
}

// comparePeaks reports whether x is mostly the bundles of y and at least half as high, and whether it is higher.
func (b *history) comparePeaks(x, y []surge) (same, higher bool) {
	var xx, yy, xy float64
	for _, s := range y {
		yy += b.rise(s) * b.rise(s)
	}
	for _, s := range x {
		xx += b.rise(s) * b.rise(s)
		if k := slices.IndexFunc(y, func(o surge) bool { return o.bundle == s.bundle }); k >= 0 {
			xy += b.rise(s) * b.rise(y[k])
		}
	}
	return xy*xy > xx*yy/2 && xx > yy/4, xx > yy
}

// rememberPeak updates the peak memory with a finished minute. When it is full, the rarest, oldest peak is dropped.
func (st *State) rememberPeak(a *projection, m *minute, now int64) {
	expired := func(p peak) bool { return now-p.At > peakLife.Milliseconds() }
	var current []surge
	threatened := st.threatened
	if st.threatened = false; threatened || len(st.Peaks) > 0 { // a known peak counts even when it is placed well
		current = a.surging(m)
	}
	if len(current) == 0 && !slices.ContainsFunc(st.Peaks, expired) {
		return
	}
	peaks, known := slices.Clone(st.Peaks), len(current) == 0
	for k := 0; k < len(peaks) && !known; k++ {
		var higher bool
		if known, higher = a.comparePeaks(current, st.surges[k]); !known {
			continue
		}
		p := &peaks[k]
		recurs := now-p.At > peakGap.Milliseconds()
		if recurs {
			p.Times++
		}
		if p.At = now; higher || recurs {
			p.Surges = a.encodePeak(current)
		}
	}
	peaks = slices.DeleteFunc(peaks, expired)
	if !known && threatened {
		slices.SortStableFunc(peaks, func(x, y peak) int { return cmp.Or(y.Times-x.Times, cmp.Compare(y.At, x.At)) })
		peaks = append(peaks[:min(len(peaks), maxPeaks-1)], peak{At: now, Times: 1, Surges: a.encodePeak(current)})
	}
	st.Peaks, st.surges = peaks, decodePeaks(peaks, a.names)
}
