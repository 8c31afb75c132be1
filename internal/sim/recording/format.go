// Package recording writes and reads recordings: directories of Avro object container files that hold a cluster's
// load over time and, optionally, the inputs and decisions of an engine. docs/reference/recording.md describes the
// format. Every later release must read version 1, so v1.avsc never changes; a new field needs a new version.
package recording

import (
	_ "embed"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"

	"github.com/hamba/avro/v2"
)

// Version is the format version that this package writes.
const Version = 1

const (
	versionKey = "ballast.recording.version"

	maxHeaderBytes = 64 << 10
	maxBlockBytes  = 128 << 20 // compressed or not
	maxItems       = 2_000_000 // of an array
)

//go:embed v1.avsc
var schemaText string

var (
	schema = sync.OnceValue(func() avro.Schema { return avro.MustParse(schemaText) })
	// One block per array, without a byte size: the form that skipValue accepts.
	codec = avro.Config{MaxByteSliceSize: maxBlockBytes, BlockLength: maxItems, DisableBlockSizeHeader: true}.Freeze()
)

// entry is one Avro record. Exactly one of Start, Sample, Engine, Step and End is set.
type entry struct {
	Time   int64        `avro:"time"`
	Start  *Start       `avro:"start"`
	Sample *sampleDelta `avro:"sample"`
	Engine *Engine      `avro:"engine"`
	Step   *Step        `avro:"step"`
	End    bool         `avro:"end"`
	CRC32  [4]byte      `avro:"crc32"` // Avro's deflate codec has no checksum
}

// Start describes a file and the cluster that it was recorded on.
type Start struct {
	Program       string    `avro:"program"`
	Process       string    `avro:"process"`  // set by the Writer
	Sequence      int64     `avro:"sequence"` // set by the Writer
	Anonymized    bool      `avro:"anonymized"`
	Cluster       string    `avro:"cluster"`
	PulsarVersion string    `avro:"pulsarVersion"`
	LoadManager   string    `avro:"loadManager"` // class name
	Settings      []Setting `avro:"settings"`
	Notes         Notes     `avro:"-"` // stored in the file's header
}

// Engine introduces the engine that the following steps belong to. Package replay encodes its fields.
type Engine struct {
	Options    string `avro:"options"`
	Checkpoint string `avro:"checkpoint"` // "" = a new engine
}

// Step is one input of an engine and its decisions. Package replay encodes its fields.
type Step struct {
	Nanos     int32  `avro:"nanos"` // set by the Writer
	Event     string `avro:"event"`
	Input     string `avro:"input"`
	Decisions string `avro:"decisions"`
}

func (e *entry) marshal() ([]byte, error) {
	data, err := codec.Marshal(schema(), e)
	if err != nil {
		return nil, fmt.Errorf("encode an entry: %w", err)
	}
	if limit := maxBlockBytes - 2*blockBytes; len(data) > limit {
		return nil, fmt.Errorf("an entry has %d MiB; the limit is %d MiB", len(data)>>20, limit>>20)
	}
	body := data[:len(data)-crc32.Size]
	return binary.BigEndian.AppendUint32(body, crc32.ChecksumIEEE(body)), nil
}

// unmarshal decodes the first entry of data and returns the remaining bytes.
func (e *entry) unmarshal(data []byte) ([]byte, error) {
	rest, ok := skipValue(schema(), data)
	if !ok {
		return nil, errors.New("malformed entry")
	}
	size := len(data) - len(rest)
	if body := size - crc32.Size; crc32.ChecksumIEEE(data[:body]) != binary.BigEndian.Uint32(data[body:]) {
		return nil, errors.New("checksum mismatch")
	}
	if err := codec.Unmarshal(schema(), data[:size], e); err != nil {
		return nil, fmt.Errorf("malformed entry: %w", err)
	}
	return rest, nil
}

// skipValue returns the bytes after the first value in data. It proves that every length in the value is backed by
// data, which the Avro library does not check before it allocates.
func skipValue(s avro.Schema, data []byte) (rest []byte, ok bool) {
	switch s := s.(type) {
	case *avro.RefSchema:
		return skipValue(s.Schema(), data)
	case *avro.FixedSchema:
		return skipBytes(data, int64(s.Size()))
	case *avro.RecordSchema:
		for _, field := range s.Fields() {
			if data, ok = skipValue(field.Type(), data); !ok {
				return nil, false
			}
		}
		return data, true
	case *avro.ArraySchema:
		return skipArray(s.Items(), data)
	case *avro.UnionSchema:
		branch, n := binary.Varint(data)
		if n <= 0 || branch < 0 || branch >= int64(len(s.Types())) {
			return nil, false
		}
		return skipValue(s.Types()[branch], data[n:])
	}
	switch s.Type() {
	case avro.Null:
		return data, true
	case avro.Boolean:
		return skipBytes(data, 1)
	case avro.Float:
		return skipBytes(data, 4)
	default: // int, long, or the length of a string
		value, n := binary.Varint(data)
		if n <= 0 {
			return nil, false
		}
		if s.Type() == avro.String {
			return skipBytes(data[n:], value)
		}
		return data[n:], true
	}
}

func skipArray(items avro.Schema, data []byte) (rest []byte, ok bool) {
	for allowed := int64(maxItems); ; {
		count, n := binary.Varint(data)
		if n <= 0 || count < 0 || count > allowed {
			return nil, false
		}
		if data, allowed = data[n:], allowed-count; count == 0 {
			return data, true
		}
		if items.Type() == avro.Float { // nearly all of a recording
			if data, ok = skipBytes(data, 4*count); !ok {
				return nil, false
			}
			continue
		}
		for range count {
			if data, ok = skipValue(items, data); !ok {
				return nil, false
			}
		}
	}
}

func skipBytes(data []byte, n int64) ([]byte, bool) {
	if n < 0 || n > int64(len(data)) {
		return nil, false
	}
	return data[n:], true
}
