package recording

import (
	"bufio"
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/hamba/avro/v2"
)

// ErrUnsupported is wrapped by the errors for files that are refused rather than read up to their damage: foreign
// files, newer versions and oversized blocks.
var ErrUnsupported = errors.New("unsupported file")

// container reads an Avro object container. The library's decoder does not fit: it allocates whatever size a block
// claims, inflates without a limit, and reports a truncated file as complete.
type container struct {
	in       *bufio.Reader
	notes    Notes
	marker   [16]byte
	inflater io.ReadCloser
	block    bytes.Buffer
	unread   []byte // entries of the block that next has not returned
}

func openContainer(r io.Reader) (*container, error) {
	c := &container{in: bufio.NewReader(r), inflater: flate.NewReader(nil)}
	var magic [4]byte
	if _, err := io.ReadFull(c.in, magic[:]); err != nil {
		return nil, err
	}
	if string(magic[:]) != "Obj\x01" {
		return nil, errors.New("not an Avro file")
	}
	meta, err := c.readMetadata()
	if err != nil {
		return nil, err
	}
	if _, err := io.ReadFull(c.in, c.marker[:]); err != nil {
		return nil, err
	}
	if err := checkMetadata(meta); err != nil {
		return nil, err
	}
	c.notes, err = decodeNotes(meta[notesKey])
	return c, err
}

func (c *container) readMetadata() (map[string]string, error) {
	meta, budget := map[string]string{}, int64(maxHeaderBytes)
	var err error
	long := func() (n int64) {
		if err == nil {
			n, err = binary.ReadVarint(c.in)
		}
		return n
	}
	text := func() string {
		size := long()
		if err == nil && (size < 0 || size >= budget) {
			err = fmt.Errorf("the header is malformed or exceeds %d KiB", maxHeaderBytes>>10)
		}
		if err != nil {
			return ""
		}
		budget -= size + 1
		data := make([]byte, size)
		_, err = io.ReadFull(c.in, data)
		return string(data)
	}
	for count := long(); count != 0 && err == nil; count = long() {
		if count < 0 { // the size in bytes follows
			count = -count
			long()
		}
		for ; count > 0 && err == nil; count-- {
			key := text()
			meta[key] = text()
		}
	}
	return meta, err
}

func checkMetadata(meta map[string]string) error {
	switch version, err := strconv.Atoi(meta[versionKey]); {
	case err != nil || version < 1:
		return fmt.Errorf("%w: this Avro file is not a Ballast recording; move it elsewhere", ErrUnsupported)
	case version > Version:
		return fmt.Errorf("%w: the recording has format version %d and this program reads up to %d; upgrade Ballast",
			ErrUnsupported, version, Version)
	case meta["avro.codec"] != "deflate":
		return fmt.Errorf("%w: the codec is %.20q; recordings use deflate", ErrUnsupported, meta["avro.codec"])
	}
	found, err := avro.ParseWithCache(meta["avro.schema"], "", &avro.SchemaCache{})
	if err != nil || found.Fingerprint() != schema().Fingerprint() {
		return errors.New("the schema does not match the format version")
	}
	return nil
}

// next returns io.EOF if the file ends between blocks, and io.ErrUnexpectedEOF if it ends within one.
func (c *container) next() (e entry, err error) {
	for len(c.unread) == 0 {
		if _, err := binary.ReadVarint(c.in); err != nil { // the number of entries, which delimit themselves
			return e, err
		}
		if err := c.readBlock(); errors.Is(err, io.EOF) {
			return e, io.ErrUnexpectedEOF
		} else if err != nil {
			return e, err
		}
	}
	c.unread, err = e.unmarshal(c.unread)
	return e, err
}

var errBlockTooLarge = fmt.Errorf("%w: a block exceeds the limit of %d MiB; move the file elsewhere", ErrUnsupported,
	maxBlockBytes>>20)

func (c *container) readBlock() error {
	size, err := binary.ReadVarint(c.in)
	switch {
	case err != nil:
		return err
	case size > maxBlockBytes:
		return errBlockTooLarge
	case size <= 0:
		return errors.New("invalid block size")
	}
	compressed := io.LimitReader(c.in, size)
	if err := c.inflater.(flate.Resetter).Reset(compressed, nil); err != nil {
		return err
	}
	c.block.Reset()
	if _, err := c.block.ReadFrom(io.LimitReader(c.inflater, maxBlockBytes+1)); err != nil {
		return err
	}
	if c.block.Len() > maxBlockBytes {
		return errBlockTooLarge
	}
	var marker [16]byte
	if _, err := io.ReadFull(c.in, marker[:]); err != nil {
		return err
	}
	if marker != c.marker {
		return errors.New("invalid sync marker")
	}
	c.unread = c.block.Bytes()
	return nil
}
