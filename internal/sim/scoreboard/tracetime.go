package scoreboard

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/util/units"
)

// axis is a regular grid. Its times count from any origin.
type axis struct {
	first, step time.Duration
	points      int
}

func (a axis) slot(at time.Duration) int {
	return int(math.Round(float64(at-a.first) / float64(a.step)))
}

// newAxis fits a grid to distinct times, some of which may be missing.
func newAxis(times []time.Duration) (axis, error) {
	if len(times) < 2 {
		return axis{}, errors.New("the trace has fewer than 2 times: export a longer period")
	}
	slices.Sort(times)
	intervals := make([]time.Duration, len(times)-1)
	for i := range intervals {
		intervals[i] = times[i+1] - times[i]
	}
	slices.Sort(intervals)
	a := axis{first: times[0], step: intervals[(len(intervals)-1)/2]}
	if a.step.Round(time.Second) == 0 {
		return axis{}, errors.New("the times are less than 1s apart: export with a step of 1s or more")
	}
	irregular := func(i int) error {
		return fmt.Errorf("time number %d is %s after the one before, but the usual step is %s: export with a fixed step",
			i+2, times[i+1]-times[i], a.step)
	}
	var steps time.Duration
	for i, at := range times[1:] {
		whole := (at - times[i]).Round(a.step)
		if steps += whole / a.step; whole == 0 || whole == a.step && (at-times[i]-whole).Abs() > a.step/4 {
			return axis{}, irregular(i)
		}
	}
	span := times[len(times)-1] - a.first // its mean is free of jitter
	if a.step = span / steps; (steps*a.step.Round(time.Second) - span).Abs() < a.step/8 {
		a.step = a.step.Round(time.Second)
	}
	for i, at := range times[1:] {
		if (at - a.first - time.Duration(a.slot(at))*a.step).Abs() > a.step/4 {
			return axis{}, irregular(i)
		}
	}
	if a.points = a.slot(times[len(times)-1]) + 1; a.points > maxTracePoints || a.points < 2 {
		return axis{}, fmt.Errorf("the times span more than %d steps of %s: check the first and the last",
			maxTracePoints, a.step)
	}
	return a, nil
}

// axisOf reads a column or a row of times, and returns the slot of each. Dates such as 1/2/2026 are read in the order
// that gives fewer gaps.
func axisOf(cells []string) (best axis, slots []int, err error) {
	for _, dayFirst := range []bool{false, true} {
		times, distinct := make([]time.Duration, len(cells)), map[time.Duration]bool{}
		var failed error
		for i, cell := range cells {
			at, ok := parseTime(cell, dayFirst)
			if !ok {
				failed = fmt.Errorf("%.40q does not fit the other times: write them like 2026-03-01 18:00:00", cell)
			}
			if i > 0 && clockOnly.MatchString(cell) { // it passes midnight
				at -= (at - times[i-1]).Round(24 * time.Hour)
			}
			times[i], distinct[at] = at, true
		}
		var a axis
		if failed == nil {
			a, failed = newAxis(slices.Collect(maps.Keys(distinct)))
		}
		switch {
		case failed != nil && err == nil:
			err = failed
		case failed == nil && (slots == nil || a.points < best.points || a.points == best.points && a.step < best.step):
			best, slots = a, make([]int, len(times))
			for i, at := range times {
				slots[i] = a.slot(at)
			}
		}
	}
	if slots != nil {
		return best, slots, nil
	}
	return axis{}, nil, err
}

var (
	clockOnly = regexp.MustCompile(`(?i)^\d\d?:\d\d(:\d\d)?( ?[AP]M)?$`)
	// timeParts are a date, a time of day and a zone.
	timeParts = regexp.MustCompile(`^(.*?)(?:[ ,T_]*(\d\d?:\d\d(?::\d\d(?:[.,]\d+)?)? ?(?:[AP]M)?) ?` +
		`(?:[A-Z]{1,4})?(?:([+-]\d\d):?(\d\d)?)?(?: [A-Z]{3,4})?)?$`)
	unixNumber  = regexp.MustCompile(`^(1\d{9}|1\d{12}|[3-6]\d{4})([.,]\d+)?$`)
	dateLayouts = []string{"2006-1-2", "2006/1/2", "2006.1.2", "20060102", "2.1.2006", "2.1.06", "2 Jan 2006",
		"2 January 2006", "2-Jan-2006", "2-Jan-06", "Jan 2, 2006", "January 2, 2006", "Jan 2 2006", "Mon, 2 Jan 2006"}
	monthFirstLayouts = []string{"1/2/2006", "1/2/06", "1-2-2006"}
	dayFirstLayouts   = []string{"2/1/2006", "2/1/06", "2-1-2006"}
	clockLayouts      = []string{"15:04:05", "15:04", "3:04:05PM", "3:04PM"}
)

// unixTime takes seconds or milliseconds.
func unixTime(x float64) time.Duration {
	if x < 9e9 {
		x *= 1000
	}
	return time.Duration(math.Round(x)) * time.Millisecond
}

// parseTime reads a timestamp, a time of day or a duration.
func parseTime(cell string, dayFirst bool) (at time.Duration, ok bool) {
	if m := unixNumber.FindStringSubmatch(cell); m != nil {
		x, _ := strconv.ParseFloat(strings.Replace(cell, ",", ".", 1), 64) // it matched
		if len(m[1]) == 5 {                                                // a spreadsheet's days
			return time.Duration(x * float64(24*time.Hour)).Round(time.Second), true
		}
		return unixTime(x), true
	}
	if d, err := units.ParseDuration(cell); err == nil && cell != "0" {
		return d, d >= 0
	}
	parse := func(text string, layouts ...[]string) (time.Time, bool) {
		for _, layout := range slices.Concat(layouts...) {
			if t, err := time.Parse(layout, text); err == nil {
				return t, true
			}
		}
		return time.Time{}, false
	}
	m, order := timeParts.FindStringSubmatch(strings.ToUpper(cell)), monthFirstLayouts
	if m == nil || m[0] == "" {
		return 0, false
	}
	if dayFirst {
		order = dayFirstLayouts
	}
	date, okDate := parse(m[1], dateLayouts, order)
	clock, okClock := parse(strings.ReplaceAll(m[2], " ", ""), clockLayouts)
	if m[1] != "" && (!okDate || date.Year() < 1970 || date.Year() > 2200) || m[2] != "" && !okClock {
		return 0, false
	}
	if okDate {
		at = time.Duration(date.UnixNano())
	}
	if okClock {
		at += clock.Sub(time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC))
	}
	offset, _ := time.ParseDuration(m[3] + "h0" + m[4] + "m") // 0 without a zone
	return at - offset, true
}

func isTime(cell string) bool {
	_, monthFirst := parseTime(cell, false)
	if monthFirst {
		return true
	}
	_, dayFirst := parseTime(cell, true)
	return dayFirst
}
