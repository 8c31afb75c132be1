package terminal

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// ProgressBar returns a function that shows the fraction of a long task that is done, and one that clears the display.
// On a terminal it redraws one line; otherwise it prints a line every ten seconds. A short task prints nothing.
func ProgressBar(w io.Writer, label string, isTerminal bool) (update func(fraction float64), done func()) {
	const width = 30
	last, interval, end, shown := time.Now(), 10*time.Second, "\n", false
	if isTerminal {
		interval, end = 500*time.Millisecond, "\r"
	}
	update = func(fraction float64) {
		if time.Since(last) >= interval {
			last, shown = time.Now(), true
			bar := strings.Repeat("#", min(max(int(fraction*width), 0), width))
			fmt.Fprintf(w, "%s [%-*s] %3.0f%%%s", label, width, bar, 100*fraction, end)
		}
	}
	return update, func() {
		if shown && isTerminal {
			fmt.Fprint(w, "\x1b[K")
		}
	}
}
