// Package packed keeps long slices that are seldom read in a fraction of their memory.
package packed

import (
	"bytes"
	"compress/flate"
	"encoding/gob"
	"io"
	"slices"
	"sync"
)

// leastPacked is the length from which compression is worth its fixed cost. So many values are encoded at a time, which
// keeps the buffers small.
const leastPacked = 32

// Slice is an immutable []T. Only the exported fields of T are kept. The zero value is empty.
type Slice[T any] struct {
	short []T
	data  []byte
	n     int
}

var (
	writers = sync.Pool{New: func() any {
		w, _ := flate.NewWriter(nil, flate.BestSpeed) // the level is valid
		return w
	}}
	readers = sync.Pool{New: func() any { return flate.NewReader(bytes.NewReader(nil)) }}
)

// Of packs values, which the caller must not change afterwards. It panics if package gob cannot encode a T.
func Of[T any](values []T) Slice[T] {
	if len(values) < leastPacked {
		return Slice[T]{short: values, n: len(values)}
	}
	var data bytes.Buffer
	w := writers.Get().(*flate.Writer)
	defer writers.Put(w)
	w.Reset(&data)
	encoder := gob.NewEncoder(w)
	for chunk := range slices.Chunk(values, leastPacked) {
		must(encoder.Encode(chunk))
	}
	must(w.Close())
	return Slice[T]{data: bytes.Clone(data.Bytes()), n: len(values)}
}

// Len returns the number of values.
func (s Slice[T]) Len() int { return s.n }

// Unpack returns the values, which the caller must not change. Empty slices and maps within them can have become nil.
func (s Slice[T]) Unpack() []T {
	if s.data == nil {
		return s.short
	}
	r := readers.Get().(io.Reader)
	defer readers.Put(r)
	must(r.(flate.Resetter).Reset(bytes.NewReader(s.data), nil))
	values, decoder := make([]T, s.n), gob.NewDecoder(r)
	for chunk := range slices.Chunk(values, leastPacked) {
		must(decoder.Decode(&chunk)) // in place, because it has the capacity
	}
	return values
}

// must panics on an error, which only a type that package gob does not support can cause.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
