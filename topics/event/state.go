package event

import (
	"fmt"
	"unicode"
)

// fault is why Pulsar's constructor refuses the record, "" if it does not.
func (d *ServiceUnitStateData) fault() string {
	switch d.State {
	case Free:
		return ""
	case Init, Owned, Assigning, Releasing, Splitting, Deleted:
		if Blank(d.DstBroker) && Blank(d.SourceBroker) {
			return "dstBroker and sourceBroker are both blank, in state " + string(d.State) + " one must be named"
		}
		return ""
	}
	return "state is missing or unknown, it must be Init, Free, Owned, Assigning, Releasing, Splitting or Deleted"
}

// Validate says whether Pulsar can hold the record at all: its state must be known and, unless it is Free, one of its
// brokers must be named. It is checked by decoding and encoding, too.
func (d ServiceUnitStateData) Validate() error {
	if fault := d.fault(); fault != "" {
		return fmt.Errorf("ServiceUnitStateData: state %q, dstBroker %q, sourceBroker %q: %s", d.State, d.DstBroker,
			d.SourceBroker, fault)
	}
	return nil
}

// Blank says whether s is empty or white space only, as Java sees it (commons-lang: StringUtils.isBlank).
func Blank(s string) bool {
	for _, c := range s {
		if !javaSpace(c) {
			return false
		}
	}
	return true
}

// javaSpace is Character.isWhitespace: separators that allow a line break, and some control characters.
func javaSpace(c rune) bool {
	switch c {
	case '\u00a0', '\u2007', '\u202f':
		return false
	case '\t', '\n', '\v', '\f', '\r', '\x1c', '\x1d', '\x1e', '\x1f':
		return true
	}
	return unicode.In(c, unicode.Z)
}
