package recording

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// SizeLimit is the size limit of a recording in bytes, as a command-line flag.
type SizeLimit int64

var sizeUnits = map[string]float64{"": 1, "k": 1e3, "m": 1e6, "g": 1e9, "t": 1e12,
	"ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30, "ti": 1 << 40}

// Set parses sizes such as 500MB, 1.5G and 4GiB. It refuses less than 1MB.
func (s *SizeLimit) Set(text string) error {
	text = strings.TrimSuffix(strings.ToLower(text), "b")
	digits := strings.TrimRight(text, "kmgti")
	x, err := strconv.ParseFloat(strings.TrimSpace(digits), 64)
	if x *= sizeUnits[text[len(digits):]]; err != nil || !(x >= 1e6 && x <= 1e18) {
		return errors.New("it must be a size of at least 1MB, such as 500MB or 4GiB")
	}
	*s = SizeLimit(x)
	return nil
}

func (s *SizeLimit) String() string {
	if *s%(1<<30) == 0 {
		return fmt.Sprintf("%dGiB", *s>>30)
	}
	return fmt.Sprintf("%dMB", *s/1e6)
}

// Type names the flag's value in help texts.
func (*SizeLimit) Type() string { return "size" }
