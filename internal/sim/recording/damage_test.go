package recording

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hamba/avro/v2/ocf"
)

// smallFile returns a recorded file and the offsets at which its header and each of its blocks end.
func smallFile(t testing.TB) (path string, data []byte, ends []int) {
	path = record(t, Options{Dir: t.TempDir()}, changingSamples(3))[0]
	data, err := os.ReadFile(path)
	check(t, err)
	for i := range len(data) + 1 {
		if bytes.HasSuffix(data[:i], data[len(data)-16:]) {
			ends = append(ends, i)
		}
	}
	return path, data, ends
}

func TestDamagedFileIsReadUpToTheDamage(t *testing.T) {
	path, data, ends := smallFile(t)
	want, _, err := readAll(path)
	check(t, err)
	for at := ends[1]; at < len(data); at += 3 {
		intact, _ := slices.BinarySearch(ends[1:], at+1)
		flipped := slices.Clone(data)
		flipped[at] ^= 0x10
		for name, damaged := range map[string][]byte{"truncated": data[:at], "flipped": flipped} {
			check(t, os.WriteFile(path, damaged, 0o600))
			got, gaps, err := readAll(path)
			if name == "flipped" && reflect.DeepEqual(got, want) {
				continue // a bit that carries no sample data
			}
			if err != nil || len(gaps) != 1 || !reflect.DeepEqual(got, want[:intact]) {
				t.Fatalf("%s at %d: %d samples, want %d; gaps %v, error %v", name, at, len(got), intact, gaps, err)
			}
		}
	}
}

func TestUnsupportedFilesAreRefused(t *testing.T) {
	path, data, ends := smallFile(t)
	var foreign, bomb bytes.Buffer
	_, err := ocf.NewEncoder(`"string"`, &foreign)
	check(t, err)
	deflater, _ := flate.NewWriter(&bomb, flate.BestSpeed)
	_, err = deflater.Write(make([]byte, 1<<20))
	check(t, errors.Join(err, deflater.Flush()))
	zeros := bytes.Repeat(bomb.Bytes(), 1000)
	block := func(size int) []byte {
		return binary.AppendVarint(append(slices.Clone(data[:ends[1]]), 2), int64(size))
	}
	for want, content := range map[string][]byte{
		"not a Ballast recording": foreign.Bytes(),
		"format version 2":        bytes.Replace(data, []byte(versionKey+"\x021"), []byte(versionKey+"\x022"), 1),
		"a block exceeds":         block(1 << 30),
		"limit of 128 MiB":        append(block(len(zeros)), zeros...),
		"not an Avro file":        []byte("time,topic\n"),
		"truncated":               nil,
	} {
		check(t, os.WriteFile(path, content, 0o600))
		if _, _, err := readAll(path); err == nil || !strings.Contains(err.Error(), want) ||
			!strings.Contains(err.Error(), filepath.Base(path)) {
			t.Errorf("error = %v, want the file and %q", err, want)
		}
	}
}

func FuzzContainer(f *testing.F) {
	_, data, _ := smallFile(f)
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := openContainer(bytes.NewReader(data))
		for err == nil {
			var e entry
			if e, err = c.next(); err == nil && e.Time/60_000 != 1767225600000/60_000 {
				t.Fatalf("a damaged entry was accepted: %+v", e)
			}
		}
	})
}

// FuzzEntry repairs the checksum, so that mutations reach the decoder.
func FuzzEntry(f *testing.F) {
	samples := changingSamples(2)
	seed, err := (&entry{Sample: diffSamples(&Sample{}, samples[1])}).marshal()
	check(f, err)
	f.Add(seed[:len(seed)-crc32.Size])
	f.Fuzz(func(t *testing.T, body []byte) {
		var e entry
		_, err := e.unmarshal(binary.BigEndian.AppendUint32(slices.Clone(body), crc32.ChecksumIEEE(body)))
		s := &Sample{Bundles: slices.Clone(samples[0].Bundles)}
		if err != nil || e.Sample == nil || e.Sample.apply(s) != nil {
			return
		}
		for i, b := range s.Bundles {
			if !(b.Traffic.Bytes() >= 0) || i > 0 && b.Name < s.Bundles[i-1].Name {
				t.Fatalf("invalid bundle %+v", b)
			}
		}
	})
}
