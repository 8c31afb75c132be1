// Package plaintext keeps names that a cluster's users have chosen from acting on a terminal, a sentence or a shell.
package plaintext

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// acts reports whether a character controls a terminal, ends a line or reverses the text that follows it.
func acts(r rune) bool {
	return unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// Name returns a name as one line of inert text.
func Name(text string) string {
	return strings.Map(func(r rune) rune {
		if acts(r) {
			return unicode.ReplacementChar
		}
		return r
	}, text)
}

// Escaped replaces the characters beyond ASCII that Name would replace by \uXXXX. In JSON and in YAML's double quotes,
// that keeps the meaning.
func Escaped(text []byte) []byte {
	var out []byte
	for {
		i := bytes.IndexFunc(text, func(r rune) bool { return r >= unicode.MaxASCII && acts(r) })
		if i < 0 && out == nil {
			return text
		}
		if i < 0 {
			return append(out, text...)
		}
		r, size := utf8.DecodeRune(text[i:])
		out, text = fmt.Appendf(out, `%s\u%04x`, text[:i], r), text[i+size:]
	}
}

// Abridged is Name, shortened in the middle to at most 80 characters.
func Abridged(text string) string {
	const head, tail = 50, 29
	if runes := []rune(text); len(runes) > head+1+tail {
		text = string(runes[:head]) + "…" + string(runes[len(runes)-tail:])
	}
	return Name(text)
}

const bare = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.:-_/,+@%"

// ShellWord quotes a text as one word of a shell command that is safe to print. Characters that Name would replace are
// escaped in the $'...' form of bash, zsh and POSIX.1-2024. So are backticks, which would end a code span in a chat.
func ShellWord(text string) string {
	if text != "" && strings.Trim(text, bare) == "" {
		return text
	}
	if utf8.ValidString(text) && !strings.ContainsFunc(text, acts) && !strings.Contains(text, "`") {
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	var out strings.Builder
	for _, b := range []byte(text) {
		if strings.IndexByte(bare, b) >= 0 {
			out.WriteByte(b)
		} else {
			fmt.Fprintf(&out, `\%03o`, b)
		}
	}
	return "$'" + out.String() + "'"
}
