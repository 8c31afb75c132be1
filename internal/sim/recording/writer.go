package recording

import (
	"cmp"
	"compress/flate"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"
)

// DefaultMaxBytes is the default size limit of a recording.
const DefaultMaxBytes = 4 << 30

const (
	flushInterval = 2 * time.Second  // bounds what a crash loses
	retryInterval = 10 * time.Second // between attempts to start a file after a failure
	stallLimit    = 30 * time.Second // a write that takes longer counts as a failure
	maxFileBytes  = 64 << 20
	maxQueueBytes = 2 * maxBlockBytes
)

// Options configure a Writer.
type Options struct {
	Dir       string
	MaxBytes  int64 // of all files; the oldest are deleted beyond it. 0 = DefaultMaxBytes
	Anonymize bool  // replace names, and keep samples only
	Fast      bool  // compress less, for a writer that is not waiting for a cluster
	Start     Start
	Logger    *slog.Logger // nil = none
}

// Writer writes a recording. Its Write methods only queue entries, so a full or stalled disk never blocks or fails the
// caller: entries are dropped, Err reports why, and recording resumes in a new file. It is safe for concurrent use.
type Writer struct {
	logger    *slog.Logger
	fileBytes int64
	names     anonymizer // nil = keep names

	flushing sync.Mutex // guards disk; taken before mu
	disk     disk

	mu         sync.Mutex
	start      Start
	open       bool    // entries can be appended to the current file
	full       bool    // the next sample starts a new file
	hasEngine  bool    // the current file has an Engine entry
	previous   *Sample // of the current file
	now        int64   // Unix ms of the latest entry
	fileAt     int64   // Unix ms of the latest file; it orders files, so it never decreases
	retryAt    int64   // Unix ms
	queue      []queued
	queueBytes int
	busySince  time.Time // start of the running flush
	err        error
}

// queued is an encoded entry on its way to the disk.
type queued struct {
	newFile string // the entry starts a file of this name
	notes   Notes  // of that file
	data    []byte
}

// NewWriter creates the directory if necessary. It fails if the directory holds a recording that must not be mixed with
// this one.
func NewWriter(o Options) (*Writer, error) {
	if err := os.MkdirAll(o.Dir, 0o750); err != nil && !errors.Is(err, syscall.ENOSPC) { // a full disk is retried
		return nil, fmt.Errorf("create the recording directory: %w", err)
	}
	limit := cmp.Or(o.MaxBytes, DefaultMaxBytes)
	w := &Writer{logger: cmp.Or(o.Logger, slog.New(slog.DiscardHandler)), fileBytes: min(limit/8, maxFileBytes),
		disk: disk{dir: o.Dir, maxBytes: limit, level: flate.DefaultCompression, create: createFile}}
	if o.Fast {
		w.disk.level = flate.BestSpeed
	}
	if o.Anonymize {
		w.names = anonymizer{}
	}
	w.start.Process = strings.ToLower(rand.Text()[:8])
	w.describe(o.Start)
	if existing, err := Open(o.Dir); err == nil {
		if err := sameCluster(&existing.Files[0].Start, &w.start); err != nil {
			return nil, fmt.Errorf("cannot record to %s: %w", o.Dir, err)
		}
	}
	return w, nil
}

// describe changes the description of the cluster, starting with the next sample.
func (w *Writer) describe(s Start) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.names != nil {
		s = w.names.start(s)
	}
	s.Process, s.Sequence = w.start.Process, w.start.Sequence
	w.start, w.full = s, true
}

// WriteSample records a sample, in a new file if the current one is full. The writer keeps s, which
// must not change afterwards.
func (w *Writer) WriteSample(s *Sample) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.full {
		w.endFile()
	}
	if w.ensureFile(s.At) {
		w.appendSample(s)
	}
}

// AppendSample is WriteSample between the steps of an engine. It never starts a file, which would lose the next step.
func (w *Writer) AppendSample(s *Sample) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.open {
		w.now = s.At
		w.appendSample(s)
	}
}

func (w *Writer) appendSample(s *Sample) {
	if w.names != nil {
		s = w.names.sample(s)
	}
	w.enqueue("", entry{Sample: diffSamples(w.previous, s)})
	w.previous = s
}

// NeedsEngine reports whether a file has started without an Engine entry. Steps are dropped until it has one.
func (w *Writer) NeedsEngine() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.open && !w.hasEngine && w.names == nil
}

// WriteEngine records the engine that the following steps belong to.
func (w *Writer) WriteEngine(at time.Time, e Engine) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if e.Checkpoint == "" && w.open && len(w.previous.Brokers) > 0 {
		w.endFile() // a file that spanned two terms of leadership would hide the samples of the leader in between
	}
	if w.names == nil && w.ensureFile(at.UnixMilli()) {
		w.hasEngine = true
		w.enqueue("", entry{Engine: &e})
	}
}

// WriteStep records a step of the engine. It calls encode only if the step can be recorded.
func (w *Writer) WriteStep(at time.Time, encode func() (Step, error)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.open || !w.hasEngine {
		return
	}
	s, err := encode()
	if err != nil {
		w.fail(err)
		return
	}
	w.now, s.Nanos = at.UnixMilli(), int32(at.Nanosecond()%int(time.Millisecond))
	w.enqueue("", entry{Step: &s})
}

// Fail abandons the current file because the caller could not encode an entry.
func (w *Writer) Fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fail(err)
}

func (w *Writer) fail(err error) {
	if w.err == nil {
		w.logger.Error("cannot write the recording; retrying", "dir", w.disk.dir, "error", err)
	}
	w.err, w.open, w.retryAt = err, false, w.now+retryInterval.Milliseconds()
}

func (w *Writer) ensureFile(now int64) bool {
	w.now, w.retryAt = now, min(w.retryAt, now+retryInterval.Milliseconds()) // the clock can step back
	if !w.open && now >= w.retryAt {
		w.open, w.full, w.hasEngine, w.previous = true, false, false, &Sample{}
		w.start.Sequence++
		w.fileAt, w.retryAt = max(w.fileAt, now), 0
		w.enqueue(fileName(w.fileAt, &w.start), entry{Time: w.fileAt, Start: &w.start})
	}
	return w.open
}

func (w *Writer) endFile() {
	if w.open {
		w.enqueue("", entry{End: true})
		w.open = false
	}
}

func (w *Writer) enqueue(newFile string, e entry) {
	e.Time = cmp.Or(e.Time, w.now)
	switch data, err := e.marshal(); {
	case err != nil:
		w.fail(err)
	case w.queueBytes+len(data) > maxQueueBytes:
		w.fail(errStalled)
	default:
		w.queue, w.queueBytes = append(w.queue, queued{newFile, w.start.Notes, data}), w.queueBytes+len(data)
	}
}

var errStalled = errors.New("the disk is too slow or not responding")

// Err returns why recording is failing, or nil once it works again.
func (w *Writer) Err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.busySince.IsZero() && time.Since(w.busySince) > stallLimit {
		return errStalled
	}
	return w.err
}

// Flush writes the queued entries, enforces the size limit and returns Err.
func (w *Writer) Flush() error {
	w.flushing.Lock()
	defer w.flushing.Unlock()
	w.mu.Lock()
	batch, sequence := w.queue, w.start.Sequence
	w.queue, w.queueBytes, w.busySince = nil, 0, time.Now()
	w.mu.Unlock()

	err := w.disk.write(batch)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.busySince = time.Time{}
	switch {
	case err != nil:
		w.queue, w.queueBytes = nil, 0 // these entries continue the abandoned file
		w.fail(err)
	case len(batch) > 0 && w.open && sequence == w.start.Sequence:
		if w.err != nil {
			w.logger.Info("recording resumed", "dir", w.disk.dir)
		}
		w.err, w.full = nil, w.full || w.disk.size >= w.fileBytes
	}
	return w.err
}

// Close ends the current file and returns Err.
func (w *Writer) Close() error {
	w.mu.Lock()
	w.endFile()
	w.mu.Unlock()
	err := w.Flush()
	w.flushing.Lock()
	defer w.flushing.Unlock()
	return errors.Join(err, w.disk.close())
}

// FlushInBackground flushes periodically until stop is called, which closes the writer. A stalled disk delays stop by
// ten seconds at most.
func (w *Writer) FlushInBackground() (stop func() error) {
	stopping, closed := make(chan struct{}), make(chan error, 1)
	go func() {
		for ticks := time.Tick(flushInterval); ; {
			select {
			case <-ticks:
				_ = w.Flush() // logged, and reported by Err
			case <-stopping:
				closed <- w.Close()
				return
			}
		}
	}()
	return func() error {
		close(stopping)
		select {
		case err := <-closed:
			return err
		case <-time.After(retryInterval):
			return errStalled
		}
	}
}
