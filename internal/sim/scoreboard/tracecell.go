package scoreboard

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
)

const maxTraceValue = 1e18

var (
	gapText = regexp.MustCompile(`(?i)^(|-+|–|—|#?n/?a|nan|null|none|undefined|no (data|value))$`)
	// valueText is digits, a prefix of magnitude, a unit and a time, as Grafana writes them.
	valueText = regexp.MustCompile(`^\+?(\d[\d.,' ’]*?|\.\d+)([eE][+-]?\d+)? ?([kKMGT]i?|Mil|Bil|m)?? ?` +
		`(B|(?i:bytes?)|b|(?i:bits?)|(?i:msgs?|messages?|ops?|req|c|evt|rec|rd|wr)|m)?` +
		`( ?/ ?(?:s|sec|m|min)|p?s|pm)?$`)
	commaGroups = regexp.MustCompile(`^[1-9]\d{0,2}(,\d{2,3})*,\d{3}(\.\d+)?$`)
	dotGroups   = regexp.MustCompile(`^[1-9]\d{0,2}(\.\d{3})+(,\d+)?$`)
	spaceGroups = regexp.MustCompile(`^\d{1,3}([ '’]\d{3})+([.,]\d+)?$`)
	ambiguous   = regexp.MustCompile(`^[1-9]\d{0,2}[.,]\d{3}$`)
	magnitudes  = map[string]float64{"": 1, "m": 1e-3, "k": 1e3, "K": 1e3, "M": 1e6, "Mil": 1e6, "G": 1e9, "Bil": 1e9,
		"T": 1e12, "ki": 1 << 10, "Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30, "Ti": 1 << 40}

	errValue = errors.New("expected a number from 0 to 1e18, such as 1234.5, 1.2K msg/s or 3 MB/s")
)

// cellReader reads the values of one file. 1.200 and 1,200 depend on the decimal mark, which other values must prove.
type cellReader struct {
	dotIsDecimal, commaIsDecimal bool
	commaSeparated               bool   // a dot is then a decimal mark unless proven otherwise
	bytes, messages              string // a cell with such a unit
}

// learn looks for proof of the decimal mark.
func (c *cellReader) learn(cell string) {
	if c.dotIsDecimal && !strings.Contains(cell, ",") || !strings.ContainsAny(cell, ".,") {
		return
	}
	m := valueText.FindStringSubmatch(cell)
	switch {
	case m == nil || ambiguous.MatchString(m[1]):
	case commaGroups.MatchString(m[1]):
		c.dotIsDecimal = true
	case dotGroups.MatchString(m[1]):
		c.commaIsDecimal = true
	case strings.Count(m[1], ".")+strings.Count(m[1], ",") == 1:
		c.dotIsDecimal = c.dotIsDecimal || strings.Contains(m[1], ".")
		c.commaIsDecimal = c.commaIsDecimal || strings.Contains(m[1], ",")
	}
}

// value returns messages or bytes per second, or NaN for a gap.
func (c *cellReader) value(cell string) (float64, error) {
	if x, err := strconv.ParseFloat(cell, 64); err == nil && x >= 0 && x <= maxTraceValue &&
		(c.dotIsDecimal && !c.commaIsDecimal || !strings.Contains(cell, ".")) {
		return x, nil // most cells, without a regular expression
	}
	if gapText.MatchString(cell) {
		return math.NaN(), nil
	}
	m := valueText.FindStringSubmatch(cell)
	if m == nil {
		return 0, errValue
	}
	digits, err := c.plain(m[1])
	if err != nil {
		return 0, err
	}
	x, err := strconv.ParseFloat(digits+m[2], 64)
	x *= magnitudes[m[3]]
	switch unit, per := strings.ToLower(m[4]), m[5]; {
	case unit == "" && (per == "s" || per == "ps" || per == "pm" || m[3] == "m"), unit == "m" && len(per) < 2:
		return 0, errValue // a duration
	case m[4] == "B" || strings.HasPrefix(unit, "byte"):
		c.bytes = cell
	case m[4] == "b" || strings.HasPrefix(unit, "bit"):
		c.bytes, x = cell, x/8
	case unit != "":
		c.messages = cell
	}
	if strings.Contains(m[5], "m") {
		x /= 60
	}
	if c.bytes != "" && c.messages != "" {
		return 0, fmt.Errorf("the trace has both %q and %q: export either messages or bytes", c.messages, c.bytes)
	}
	if err != nil || x > maxTraceValue {
		return 0, errValue
	}
	return x, nil
}

// plain removes the separators of thousands, and makes the decimal mark a dot.
func (c *cellReader) plain(digits string) (string, error) {
	commaDecimal := !commaGroups.MatchString(digits) && strings.Contains(digits, ",") || dotGroups.MatchString(digits)
	if ambiguous.MatchString(digits) {
		byDefault := c.commaSeparated && !c.commaIsDecimal && strings.Contains(digits, ".")
		if commaDecimal = c.commaIsDecimal; c.dotIsDecimal == c.commaIsDecimal && !byDefault {
			return "", fmt.Errorf("it is ambiguous; write %s or %s0", digits[:len(digits)-4]+digits[len(digits)-3:], digits)
		}
	}
	switch {
	case spaceGroups.MatchString(digits):
		digits = strings.NewReplacer(" ", "", "'", "", "’", "").Replace(digits)
	case commaDecimal && dotGroups.MatchString(digits):
		digits = strings.ReplaceAll(digits, ".", "")
	case !commaDecimal:
		digits = strings.ReplaceAll(digits, ",", "")
	}
	return strings.Replace(digits, ",", ".", 1), nil
}

var unitSuffix = regexp.MustCompile(`(?:^|[(\[])(\pL+ ?/ ?\pL+|[kKMGT]i?[bB]ps)[)\]]?$`)

// unitIn returns the unit of a rate that a heading is or ends with, as in "orders (MB/s)", or "".
func unitIn(heading string) string {
	if m := unitSuffix.FindStringSubmatch(heading); m != nil && isValue("1 "+m[1]) {
		return m[1]
	}
	return ""
}

func isValue(cell string) bool {
	x, err := (&cellReader{dotIsDecimal: true}).value(cell)
	return err == nil && !math.IsNaN(x)
}
