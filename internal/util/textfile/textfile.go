// Package textfile reads small text files as editors and shells save them.
package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// MaxSize is the size of the largest file that is read, in bytes.
const MaxSize = 4 << 20

// Read returns the decoded text of a file. Its errors name the file and never quote its content.
func Read(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, MaxSize+1))
	if err != nil {
		return "", err
	}
	if len(raw) > MaxSize {
		return "", fmt.Errorf("%s is larger than the limit of %d MiB", path, MaxSize>>20)
	}
	text, err := Decode(raw)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

var errEncoding = errors.New("unsupported text encoding or binary content: save the file as UTF-8")

// Byte order marks also occur in the middle of concatenated files.
var normalize = strings.NewReplacer("\ufeff", "", "\r\n", "\n", "\r", "\n")

// Decode converts UTF-8, UTF-16 or ISO 8859-1 (the encoding of Java properties) to UTF-8 with \n line endings and no
// byte order marks. Anything else is an error.
func Decode(raw []byte) (string, error) {
	var runes []rune
	if order := utf16Order(raw); order != nil {
		if len(raw)%2 != 0 {
			return "", errEncoding
		}
		units := make([]uint16, len(raw)/2)
		for i := range units {
			units[i] = order.Uint16(raw[2*i:])
		}
		runes, raw = utf16.Decode(units), nil
	}
	for len(raw) > 0 {
		r, size := utf8.DecodeRune(raw)
		if size == 1 {
			r = rune(raw[0])
		}
		runes, raw = append(runes, r), raw[size:]
	}
	text := string(runes)
	if strings.ContainsRune(text, 0) {
		return "", errEncoding
	}
	return strings.TrimRight(normalize.Replace(text), "\x1a"), nil // the end-of-file mark of DOS
}

// utf16Order recognizes UTF-16 by its byte order mark or a leading ASCII character. It is nil for other encodings.
func utf16Order(raw []byte) binary.ByteOrder {
	switch {
	case len(raw) < 2:
	case bytes.HasPrefix(raw, []byte{0xff, 0xfe}), raw[1] == 0:
		return binary.LittleEndian
	case bytes.HasPrefix(raw, []byte{0xfe, 0xff}), raw[0] == 0:
		return binary.BigEndian
	}
	return nil
}
