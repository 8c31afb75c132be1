package units

import (
	"fmt"
	"math"
	"regexp"
	"time"
)

var leadingDays = regexp.MustCompile(`^([+-]?)([0-9.]+)d([0-9.].*)?$`)

// ParseDuration is time.ParseDuration with a leading number of days of 24 hours, as in 7d or 1d12h.
func ParseDuration(text string) (time.Duration, error) {
	invalid := fmt.Errorf("%q is not a duration: use ms, s, m, h or d, as in 30s, 1h30m or 7d", text)
	m := leadingDays.FindStringSubmatch(text)
	if m == nil {
		d, err := time.ParseDuration(text)
		if err != nil {
			return 0, invalid
		}
		return d, nil
	}
	hours, errDays := time.ParseDuration(m[2] + "h")
	rest, errRest := time.ParseDuration("0s" + m[3])
	if errDays != nil || errRest != nil || hours > (math.MaxInt64-rest)/24 {
		return 0, invalid
	}
	if m[1] == "-" {
		return -24*hours - rest, nil
	}
	return 24*hours + rest, nil
}

// Bytes is an amount of data, as "157 TB".
func Bytes(n float64) string {
	names := []string{"B", "kB", "MB", "GB", "TB", "PB"}
	for len(names) > 1 && n >= 999.5 {
		n, names = n/1000, names[1:]
	}
	return Digits(n) + " " + names[0]
}
