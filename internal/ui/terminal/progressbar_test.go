package terminal

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestProgressBarAppearsOnLongTasksOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for isTerminal, end := range map[bool]string{false: "\n", true: "\r\x1b[K"} {
			var out strings.Builder
			update, done := ProgressBar(&out, "Work", isTerminal)
			update(0.1)
			time.Sleep(10 * time.Second)
			update(0.5)
			done()
			if want := "Work [###############               ]  50%" + end; out.String() != want {
				t.Errorf("got %q, want %q", out.String(), want)
			}
		}
	})
}
