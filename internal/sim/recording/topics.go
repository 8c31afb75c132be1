package recording

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// topicsFile lies beside the Avro files, whose schema has no topics. Each line is a LargestTopic, in order of time.
const topicsFile = "largest-topics.jsonl"

// LargestTopic is the busiest topic of a bundle. It applies until the bundle's next entry.
type LargestTopic struct {
	At     int64   `json:"at"` // Unix ms
	Bundle string  `json:"bundle"`
	Topic  string  `json:"topic,omitempty"` // "" = no longer known
	Share  float64 `json:"share,omitempty"` // fraction of the bundle's traffic

	// Next has the shares of the next largest topics in order, if those are large too; 0 = none.
	Next [3]float64 `json:"next,omitzero"`
}

// WriteLargestTopics stores entries with the recording. The first call of a writer must set first, which replaces what
// an earlier recording left in the directory. An anonymizing writer stores nothing.
func (w *Writer) WriteLargestTopics(entries []LargestTopic, first bool) error {
	path := filepath.Join(w.disk.dir, topicsFile)
	if first {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if len(entries) == 0 || w.names != nil {
		return nil
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o640)
	if err != nil {
		return err
	}
	out := bufio.NewWriter(file)
	encoder := json.NewEncoder(out)
	for i := 0; i < len(entries) && err == nil; i++ {
		err = encoder.Encode(entries[i])
	}
	return errors.Join(err, out.Flush(), file.Close())
}

// TopicReader follows the largest topics of a recording through time.
type TopicReader struct {
	file    *os.File // nil at the end
	lines   *bufio.Scanner
	next    LargestTopic
	current map[string]LargestTopic
	gaps    []Gap
}

// LargestTopics returns a reader, which knows no topic unless the recording was imported from topic metrics.
func (r *Recording) LargestTopics() *TopicReader {
	t, path := &TopicReader{current: map[string]LargestTopic{}}, filepath.Join(filepath.Dir(r.Files[0].Path), topicsFile)
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return t
	}
	var err error
	if t.file, err = os.Open(path); err != nil {
		t.stop(err)
	} else {
		t.lines = bufio.NewScanner(t.file)
	}
	return t
}

// At returns the largest topics by bundle at a Unix ms, which must not decrease. The next call changes the map.
func (t *TopicReader) At(at int64) map[string]LargestTopic {
	for t.file != nil && t.next.At <= at {
		if t.current[t.next.Bundle] = t.next; t.next.Topic == "" {
			delete(t.current, t.next.Bundle)
		}
		if err := t.read(); errors.Is(err, io.EOF) {
			t.Close()
		} else if err != nil {
			t.stop(err)
		}
	}
	return t.current
}

func (t *TopicReader) read() error {
	if t.next = (LargestTopic{}); !t.lines.Scan() {
		if err := t.lines.Err(); err != nil {
			return err
		}
		return io.EOF
	}
	if err := json.Unmarshal(t.lines.Bytes(), &t.next); err != nil {
		return err
	}
	for _, share := range append(t.next.Next[:], t.next.Share) {
		if share < 0 || share > 1 {
			return fmt.Errorf("a share is %v, not from 0 to 1", share)
		}
	}
	return nil
}

// stop forgets all topics, because their later changes are unknown.
func (t *TopicReader) stop(err error) {
	t.gaps = append(t.gaps, Gap{File: topicsFile, Cause: "the rest is unreadable (" + err.Error() + ")"})
	clear(t.current)
	t.Close()
}

// Gaps returns the damage found so far.
func (t *TopicReader) Gaps() []Gap { return t.gaps }

// Close releases the file.
func (t *TopicReader) Close() {
	if t.file != nil {
		_ = t.file.Close() // read-only
		t.file = nil
	}
}
