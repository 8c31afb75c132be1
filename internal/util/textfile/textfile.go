// Package textfile reads small text files as editors and shells save them.
package textfile

import (
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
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

// Byte order marks also occur in the middle of concatenated files.
var normalize = strings.NewReplacer("\ufeff", "", "\r\n", "\n", "\r", "\n")

// Decode converts UTF-8, or UTF-16 with a byte order mark, to UTF-8 with \n line endings and no byte order marks.
// Anything else is an error, except in comment lines: an old broker.conf can have them in any code page. With an error,
// the text has U+FFFD for what is unreadable.
func Decode(raw []byte) (string, error) {
	decoded, _, err := transform.Bytes(unicode.BOMOverride(unicode.UTF8.NewDecoder()), raw)
	if err != nil {
		return "", fmt.Errorf("decode text: %w", err)
	}
	text := strings.TrimRight(normalize.Replace(string(decoded)), "\x1a") // the end-of-file mark of DOS
	number := 0
	for line := range strings.Lines(text) {
		number++
		comment := strings.IndexAny(strings.TrimSpace(line), "#!") == 0
		if strings.Contains(line, "\x00") || !comment && strings.Contains(line, "\ufffd") {
			return text, fmt.Errorf("line %d has another text encoding or binary content: save the file as UTF-8", number)
		}
	}
	return text, nil
}
