package history

import (
	"bytes"
	"compress/flate"
	"fmt"
	"io"
)

// maxKept bounds what one message of the load history becomes: 100,000 brokers.
const maxKept = 4 << 20

// Packed is what is written to a topic: a small message.
func (k Kept) Packed() Kept {
	var out bytes.Buffer
	w, err := flate.NewWriter(&out, flate.BestSpeed)
	if err == nil {
		_, err = w.Write(k.Payload)
	}
	if err != nil || w.Close() != nil {
		panic(fmt.Sprintf("history: memory cannot be written: %v", err))
	}
	return Kept{k.Key, out.Bytes()}
}

// Unpack takes in what was packed and kept under a key.
func (h *History) Unpack(key string, packed []byte) error {
	plain, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(packed)), maxKept))
	if err != nil {
		return fmt.Errorf("load history, %s: %w", key, err)
	}
	return h.Take(key, plain)
}

// Most is how many brokers were known at one time since a time (Unix ms).
func (h *History) Most(since int64) (most int) {
	for _, c := range h.all() {
		known := 0
		for _, cell := range c.Cells["throughput"] {
			if cell != unknown {
				known++
			}
		}
		if c.From >= since {
			most = max(most, known)
		}
	}
	return most
}
