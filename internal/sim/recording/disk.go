package recording

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/hamba/avro/v2/ocf"
)

// blockBytes is the uncompressed size at which an Avro block ends before the next flush.
const blockBytes = 1 << 20

// ownFile matches what fileName returns. No other file is ever deleted.
var ownFile = regexp.MustCompile(`^ballast-\d{8}T\d{6}Z-[a-z0-9]{8}-\d{6,}\.avro$`)

func fileName(at int64, s *Start) string {
	return fmt.Sprintf("ballast-%s-%s-%06d.avro", time.UnixMilli(at).UTC().Format("20060102T150405Z"), s.Process,
		s.Sequence)
}

// disk appends entries to container files and keeps their total size within a limit.
type disk struct {
	dir      string
	maxBytes int64
	level    int // of package flate
	create   func(path string) (io.WriteCloser, error)

	name    string // of the current file
	file    io.WriteCloser
	encoder *ocf.Encoder
	size    int64 // of the current file after the last successful write
}

func createFile(path string) (io.WriteCloser, error) {
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o640)
}

// write abandons the current file if it fails. The next batch must then start a new one.
func (d *disk) write(batch []queued) error {
	if len(batch) == 0 {
		return nil
	}
	err := d.append(batch)
	if err == nil {
		err = d.prune()
	}
	if err != nil && d.file != nil {
		_ = d.file.Close() // err is the cause
		if d.file = nil; d.size == 0 {
			_ = os.Remove(filepath.Join(d.dir, d.name)) // retries on a full disk must not pile up empty files
		}
	}
	return err
}

func (d *disk) append(batch []queued) error {
	for _, q := range batch {
		if q.newFile != "" {
			if err := d.rotate(q.newFile, q.notes); err != nil {
				return err
			}
		}
		if _, err := d.encoder.Write(q.data); err != nil {
			return err
		}
	}
	if err := d.encoder.Flush(); err != nil {
		return err
	}
	info, err := os.Stat(filepath.Join(d.dir, d.name)) // also notices a file that was deleted while open
	if err == nil {
		d.size = info.Size()
	}
	return err
}

func (d *disk) rotate(name string, notes Notes) error {
	if err := errors.Join(d.close(), os.MkdirAll(d.dir, 0o750)); err != nil {
		return err
	}
	file, err := d.create(filepath.Join(d.dir, name))
	if err != nil {
		return err
	}
	d.name, d.file, d.size = name, file, 0
	meta := map[string][]byte{versionKey: []byte(strconv.Itoa(Version))}
	if text := notes.encode(); text != nil {
		meta[notesKey] = text
	}
	d.encoder, err = ocf.NewEncoderWithSchema(schema(), file, ocf.WithCompressionLevel(d.level),
		ocf.WithBlockLength(0), ocf.WithBlockSize(blockBytes), ocf.WithMetadata(meta))
	return err
}

func (d *disk) close() error {
	if d.file == nil {
		return nil
	}
	err := errors.Join(d.encoder.Flush(), d.file.Close())
	d.file = nil
	return err
}

// prune deletes the oldest files beyond the size limit, but never the current one.
func (d *disk) prune() error {
	names, err := avroFiles(d.dir)
	if err != nil {
		return err
	}
	total := d.size
	for _, path := range slices.Backward(names) {
		name := filepath.Base(path)
		info, err := os.Stat(path)
		if err != nil || name == d.name || !ownFile.MatchString(name) {
			continue
		}
		if total += info.Size(); total > d.maxBytes {
			if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("enforce the size limit: %w", err)
			}
		}
	}
	return nil
}

// avroFiles lists the paths of a directory's Avro files, sorted by name. It skips hidden files, such as the ._ files in
// archives made on macOS.
func avroFiles(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	var paths []string
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".avro" && e.Name()[0] != '.' && !e.IsDir() {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, err
}
