package textfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"
)

var encodings = map[string]string{
	"UTF-8":              "a\né",
	"byte order marks":   "\ufeffa\r\n\ufeffé",
	"CR and end of file": "a\ré\x1a",
	"UTF-16LE":           "\xff\xfea\x00\r\x00\n\x00\xe9\x00",
	"UTF-16BE":           "\xfe\xff\x00a\x00\n\x00\xe9",
}

func TestDecode(t *testing.T) {
	for name, raw := range encodings {
		if got, err := Decode([]byte(raw)); got != "a\né" || err != nil {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestReadRejects(t *testing.T) {
	for _, c := range []struct{ name, raw, want string }{
		{"utf32", "\xff\xfe\x00\x00a\x00\x00\x00", "save the file as UTF-8"},
		{"truncated", "\xff\xfea", "save the file as UTF-8"},
		{"mixed", "a=1\nb\x00=\x002\x00", "save the file as UTF-8"},
		{"unmarked", "a\x00\n\x00", "save the file as UTF-8"},
		{"latin", "a=1\r\nb=caf\xe9\r\n", "line 2 has another text encoding"},
		{"large", strings.Repeat("a", MaxSize+1), "limit of 4 MiB"},
	} {
		path := filepath.Join(t.TempDir(), c.name)
		if err := os.WriteFile(path, []byte(c.raw), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Read(path); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, raw := range encodings {
		f.Add([]byte(raw))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		text, err := Decode(raw)
		if !utf8.ValidString(text) || strings.ContainsAny(text, "\ufeff\r") || err == nil && strings.Contains(text, "\x00") {
			t.Fatalf("%q", text)
		}
	})
}
