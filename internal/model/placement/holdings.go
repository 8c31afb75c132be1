package placement

import "math/bits"

// holdings is a family's shares by site. A plan reads it for every destination that it weighs, and one map for all
// families would make a large plan wait for memory, so each family has its own small hash table.
type holdings struct {
	slots []slot // the length is 0 or a power of two
	used  int32
	// most bounds the shares of brokers and of zones from above. It never falls.
	most [2]float32
}

type slot struct {
	key   int32 // the site plus 1; 0 = empty
	share float32
}

// reserve makes room for so many sites.
func (h *holdings) reserve(sites int) {
	old := h.slots
	h.slots = make([]slot, 1<<bits.Len(uint(sites+sites/2)))
	for _, s := range old {
		if s.key != 0 {
			*h.find(s.key) = s
		}
	}
}

func (h *holdings) find(key int32) *slot {
	mask := uint32(len(h.slots) - 1)
	for i := uint32(key) * 0x9e3779b1 >> 12; ; i++ {
		if s := &h.slots[i&mask]; s.key == key || s.key == 0 {
			return s
		}
	}
}

// of returns a site's share, which is 0 for the site -1.
func (h *holdings) of(site int32) float32 {
	if site < 0 || h.used == 0 {
		return 0
	}
	return h.find(site + 1).share
}

// add changes the share of a broker (level 0) or a zone (level 1).
func (h *holdings) add(level int, site int32, share float32) {
	if 4*int(h.used+1) > 3*len(h.slots) {
		h.reserve(int(h.used) + 1)
	}
	s := h.find(site + 1)
	if s.key == 0 {
		s.key, h.used = site+1, h.used+1
	}
	s.share += share
	h.most[level] = max(h.most[level], s.share)
}
