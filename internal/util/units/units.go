// Package units writes figures for people: two or three digits, and the unit that fits.
package units

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var scales = []struct {
	size float64
	name string
}{{1e9, "GB/s"}, {1e6, "MB/s"}, {1e3, "kB/s"}, {1, "B/s"}}

// Rate is a throughput given in bytes/s, as "5.1 MB/s".
func Rate(bytes float64) string {
	size, name := scaleOf(bytes)
	return Digits(bytes/size) + " " + name
}

func scaleOf(bytes float64) (size float64, name string) {
	for _, s := range scales {
		if math.Abs(bytes) >= s.size*0.9995 {
			return s.size, s.name
		}
	}
	return 1, "B/s"
}

// Digits is a number with three digits, or all that stand before the point: 0.257, 5.1, 42, 1234.
func Digits(x float64) string {
	if x == 0 || math.IsNaN(x) || math.IsInf(x, 0) {
		return strconv.FormatFloat(x, 'g', -1, 64)
	}
	decimals := 2 - int(math.Floor(math.Log10(math.Abs(x))))
	if math.Abs(x) >= 1 {
		decimals = min(decimals, 1)
	}
	text := strconv.FormatFloat(x, 'f', max(decimals, 0), 64)
	if strings.Contains(text, ".") {
		text = strings.TrimRight(strings.TrimRight(text, "0"), ".")
	}
	return text
}

// Percent is a fraction as "85%".
func Percent(fraction float64) string { return strconv.FormatFloat(fraction*100, 'f', 0, 64) + "%" }

// Duration is a time as "250ms", "1m" or "2h30m".
func Duration(d time.Duration) string {
	switch {
	case d >= time.Minute:
		d = d.Round(time.Second)
	case d >= time.Second:
		d = d.Round(100 * time.Millisecond)
	}
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// Count is a number of things: "1 broker", "2 brokers".
func Count(n int, one string) string {
	if n == 1 {
		return "1 " + one
	}
	return strconv.Itoa(n) + " " + one + "s"
}

var (
	number = `\d+(?:\.\d+)?(?:e[+-]?\d+)?`
	rates  = regexp.MustCompile(number + `(?:(?: \+ | - | of )` + number + `)* bytes/s`)
	times  = regexp.MustCompile(number + ` m?s\b`)
	plain  = regexp.MustCompile(number)
	single = regexp.MustCompile(`\b1 (?:(?:[a-z]+ed|eligible|high|load|low|more|other|quiet|remaining|such|top) )?` +
		`(?:broker|bundle|pair|cycle|topic|decision|move|time|other|session|hit|turn|point|message|second|candidate|` +
		`event|minute|namespace|partition|permission|producer|record|setting|split)s(?: are| have)?\b`)
)

// Sentence writes the figures in a sentence for people: rates in bytes/s and times in ms or s get units that fit, other
// numbers three digits, and one thing is no plural. Numbers that are part of a name or an address stay.
func Sentence(text string) string {
	inBytes := strings.Contains(text, " bytes/s")
	text = replace(rates, text, func(s string) string {
		s = strings.TrimSuffix(s, " bytes/s")
		most := 0.0
		for _, n := range plain.FindAllString(s, -1) {
			most = max(most, parse(n))
		}
		size, name := scaleOf(most)
		return plain.ReplaceAllStringFunc(s, func(n string) string { return Digits(parse(n) / size) }) + " " + name
	})
	text = replace(times, text, func(s string) string {
		value, unit, _ := strings.Cut(s, " ")
		each := time.Second
		if unit == "ms" {
			each = time.Millisecond
		}
		if x := parse(value) * float64(each); x < 1e18 {
			return Duration(time.Duration(x))
		}
		return s
	})
	text = replace(plain, text, func(s string) string {
		switch x := parse(s); {
		case inBytes && x >= 1e5:
			return Rate(x)
		case strings.Contains(s, ".") && len(s) > 4:
			return Digits(x)
		}
		return s
	})
	return replace(single, text, func(s string) string {
		if one, are := strings.CutSuffix(s, "s are"); are {
			return one + " is"
		}
		if one, have := strings.CutSuffix(s, "s have"); have {
			return one + " has"
		}
		return strings.TrimSuffix(s, "s")
	})
}

func parse(s string) float64 {
	x, _ := strconv.ParseFloat(s, 64) // the patterns match numbers alone
	return x
}

// replace replaces what matches and does not touch a letter, a digit or another part of an address.
func replace(pattern *regexp.Regexp, text string, with func(string) string) string {
	var out strings.Builder
	last := 0
	for _, m := range pattern.FindAllStringIndex(text, -1) {
		if m[0] > 0 && strings.ContainsRune("._-:/x", rune(text[m[0]-1])) || m[0] > 0 && letter(text[m[0]-1]) ||
			m[1] < len(text) && (letter(text[m[1]]) || strings.ContainsRune("_:/-", rune(text[m[1]])) && m[1]+1 < len(text) &&
				text[m[1]+1] != ' ') ||
			m[1]+1 < len(text) && text[m[1]] == '.' && text[m[1]+1] != ' ' {
			continue
		}
		out.WriteString(text[last:m[0]])
		out.WriteString(with(text[m[0]:m[1]]))
		last = m[1]
	}
	return out.String() + text[last:]
}

func letter(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' || c >= '0' && c <= '9' }

// SomeOf joins names. If two or more exceed the first most, they are counted instead.
func SomeOf(names []string, most int) string {
	if len(names) <= most+1 {
		return strings.Join(names, ", ")
	}
	return strings.Join(names[:most], ", ") + " and " + Count(len(names)-most, "other")
}
