package recording

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/util/units"
)

// Recording is a list of recorded files. Reading it takes memory for one block and one sample, whatever its length.
type Recording struct {
	Files []*File // oldest first; never empty
	gaps  []Gap   // files that are missing or unreadable from the start
}

// File is one file of a recording.
type File struct {
	Start
	Path string
	At   int64 // Unix ms of its first entry
	Size int64 // bytes when the recording was opened; what is appended later is not read
}

// Gap is a part of a recording that cannot be read, or a break in its clock.
type Gap struct {
	File  string    `json:"file"`
	After time.Time `json:"after,omitzero"` // the last readable entry
	Cause string    `json:"cause"`
}

func (g Gap) String() string {
	if g.After.IsZero() {
		return g.File + ": " + g.Cause
	}
	return fmt.Sprintf("%s: no data after %s: %s", g.File, g.After.Format(time.RFC3339), g.Cause)
}

func gapOf(path string, after time.Time, err error) Gap {
	g := Gap{File: filepath.Base(path), After: after, Cause: "damaged (" + err.Error() + ")"}
	switch {
	case errors.Is(err, io.EOF) && !after.IsZero():
		g.Cause = "not closed (the recorder is still running, was killed or could not write)"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		g.Cause = "truncated"
	case errors.As(err, new(*os.PathError)):
		g.Cause = err.Error()
	}
	return g
}

// Open reads the headers of a recording, which is a directory or a single file. It fails if no file is readable, or
// with ErrUnsupported.
func Open(path string) (*Recording, error) {
	paths := []string{path}
	info, err := os.Stat(path)
	if err == nil && info.IsDir() {
		paths, err = avroFiles(path)
	}
	if err != nil && strings.Contains(path, "://") {
		return nil, errors.New("a recording is a file or directory, not an address: import with --from-prometheus URL")
	} else if err != nil {
		return nil, fmt.Errorf("open the recording: %w", err)
	}
	if len(paths) == 0 {
		return nil, fmt.Errorf("%s has no *.avro files; create a recording with ballast record --out DIR", path)
	}
	r := &Recording{}
	for _, p := range paths {
		switch f, err := readStart(p); {
		case errors.Is(err, ErrUnsupported):
			return nil, fmt.Errorf("%s: %w", p, err)
		case err != nil:
			r.gaps = append(r.gaps, gapOf(p, time.Time{}, err))
		default:
			r.Files = append(r.Files, f)
		}
	}
	if len(r.Files) == 0 {
		return nil, fmt.Errorf("%s is not a readable recording: %s", path, r.gaps[0])
	}
	slices.SortStableFunc(r.Files, func(a, b *File) int {
		return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Sequence, b.Sequence))
	})
	latest := map[string]int64{}
	for _, f := range r.Files {
		if err := sameCluster(&r.Files[0].Start, &f.Start); err != nil {
			return nil, fmt.Errorf("%s: %w", f.Path, err)
		}
		if before := latest[f.Process]; before > 0 && f.Sequence > before+1 {
			r.gaps = append(r.gaps, Gap{File: filepath.Base(f.Path), Cause: "the file before it is missing"})
		}
		latest[f.Process] = f.Sequence
	}
	return r, nil
}

func sameCluster(a, b *Start) error {
	switch {
	case a.Anonymized != b.Anonymized:
		return errors.New("anonymized and plain recordings need separate directories")
	case a.Cluster != b.Cluster:
		return fmt.Errorf("recordings of clusters %q and %q need separate directories", a.Cluster, b.Cluster)
	}
	return nil
}

func readStart(path string) (*File, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%w: not a regular file", ErrUnsupported)
	}
	f := &File{Path: path, Size: info.Size()}
	r := &Reader{}
	defer r.Close()
	if err := r.open(f); err != nil {
		return nil, err
	}
	e, err := r.container.next()
	if err != nil {
		return nil, err
	}
	if e.Start == nil {
		return nil, errors.New("no start entry")
	}
	f.Start, f.At = *e.Start, e.Time
	f.Notes = r.container.notes
	return f, nil
}

// Reader iterates over a recording like a bufio.Scanner. After damage it continues with the next file and notes a Gap.
type Reader struct {
	files   []*File
	index   int // of the current file
	samples bool

	handle    *os.File // nil between files
	container *container
	entry     entry
	at        time.Time
	sample    Sample
	latest    int64                   // Unix ms of the latest sample that was returned
	clocks    map[string]clockReading // by process
	gaps      []Gap
	err       error
}

// clockReading is the latest sample of a process.
type clockReading struct {
	file         *File
	at, interval int64 // Unix ms as recorded, and ms since the sample before
	shift        int64 // ms added to its times, because the clock stepped back
}

// Samples returns a reader that stops at samples, in the order of time. Where processes recorded side by side, the file
// that started first is used. After a clock has stepped back, times continue from before the step.
func (r *Recording) Samples() *Reader {
	return &Reader{files: r.Files, samples: true, clocks: map[string]clockReading{}, gaps: slices.Clone(r.gaps)}
}

// Steps returns a reader that stops at engines and steps, file by file.
func (r *Recording) Steps() *Reader { return &Reader{files: r.Files, gaps: slices.Clone(r.gaps)} }

// Next advances the reader. It returns false at the end of the recording, or if Err is set.
func (r *Reader) Next() bool {
	for r.err == nil && r.index < len(r.files) {
		err := r.read()
		switch e := &r.entry; {
		case errors.Is(err, ErrUnsupported):
			r.err = fmt.Errorf("%s: %w", r.File().Path, err)
		case err != nil:
			r.gaps = append(r.gaps, gapOf(r.File().Path, r.at, err))
			fallthrough
		case e.End:
			r.Close()
			r.index++
		case r.samples && e.Sample != nil:
			if at := r.followClock(e.Time); at > r.latest {
				r.sample.At, r.latest = at, at
				return true
			}
		case !r.samples && (e.Engine != nil || e.Step != nil):
			return true
		}
	}
	return false
}

// followClock returns the time of a sample, shifted by the backward steps of its process's clock.
func (r *Reader) followClock(at int64) int64 {
	last, known := r.clocks[r.File().Process]
	now := clockReading{file: r.File(), at: at, interval: 1, shift: last.shift}
	switch {
	case !known:
	case at >= last.at:
		now.interval = max(at-last.at, 1)
	case now.file != last.file && now.file.Sequence <= last.file.Sequence:
		return 0 // a copy of a file that was already read
	default:
		now.interval = min(last.interval, time.Minute.Milliseconds())
		step := last.at + now.interval - at
		now.shift += step
		r.gaps = append(r.gaps, Gap{File: filepath.Base(now.file.Path), Cause: fmt.Sprintf(
			"the clock stepped back by about %s after %s; later samples are shifted forward and hide any they overlap",
			units.Duration(time.Duration(step)*time.Millisecond), time.UnixMilli(last.at).UTC().Format(time.RFC3339))})
	}
	r.clocks[now.file.Process] = now
	return at + now.shift
}

func (r *Reader) open(f *File) (err error) {
	r.at, r.sample = time.Time{}, Sample{}
	if r.handle, err = os.Open(f.Path); err != nil {
		return err
	}
	r.container, err = openContainer(io.LimitReader(r.handle, f.Size))
	return err
}

func (r *Reader) read() (err error) {
	if r.handle == nil {
		if err := r.open(r.File()); err != nil {
			return err
		}
	}
	if r.entry, err = r.container.next(); err != nil {
		return err
	}
	if r.samples && r.entry.Sample != nil {
		if err := r.entry.Sample.apply(&r.sample); err != nil {
			return err
		}
	}
	r.at = time.UnixMilli(r.entry.Time).UTC()
	if step := r.entry.Step; step != nil {
		r.at = r.at.Add(time.Duration(step.Nanos))
	}
	return nil
}

// File returns the file of the current entry.
func (r *Reader) File() *File { return r.files[r.index] }

// Time returns the time of the current entry.
func (r *Reader) Time() time.Time { return r.at }

// Sample returns the current sample. Next changes it in place.
func (r *Reader) Sample() *Sample { return &r.sample }

// Engine returns the current entry if it is an engine, or nil.
func (r *Reader) Engine() *Engine { return r.entry.Engine }

// Step returns the current entry if it is a step, or nil.
func (r *Reader) Step() *Step { return r.entry.Step }

// Gaps returns the gaps found so far.
func (r *Reader) Gaps() []Gap { return r.gaps }

// Err returns the error that ended reading. It wraps ErrUnsupported.
func (r *Reader) Err() error { return r.err }

// Progress returns the fraction of the recording's bytes that were read.
func (r *Reader) Progress() float64 {
	var done, total int64
	if r.handle != nil {
		done, _ = r.handle.Seek(0, io.SeekCurrent) // 0 on failure, which is good enough for a progress bar
	}
	for i, f := range r.files {
		if total += f.Size; i < r.index {
			done += f.Size
		}
	}
	return float64(done) / float64(total)
}

// Close releases the current file.
func (r *Reader) Close() {
	if r.handle != nil {
		_ = r.handle.Close() // read-only
		r.handle = nil
	}
}
