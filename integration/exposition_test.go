//go:build integration

package integration

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
)

// exposition is an answer of Ballast's /metrics.
type exposition string

func scrapeBallast(t *testing.T, address string) exposition {
	t.Helper()
	response, err := (&http.Client{Timeout: 10 * time.Second}).Get("http://" + address + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return exposition(text)
}

// value returns the highest value of a metric among the series whose labels contain a text.
func (e exposition) value(name, labels string) (highest float64, found bool) {
	for line := range strings.Lines(string(e)) {
		named := strings.HasPrefix(line, name+"{") || strings.HasPrefix(line, name+" ")
		if !named || !strings.Contains(line, labels) {
			continue
		}
		value, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
		if err == nil && (!found || value > highest) {
			highest, found = value, true
		}
	}
	return highest, found
}

// awaitCycles waits until an instance has planned some more cycles on a usable observation. A sleep would pass on a
// host that is too slow for it to act.
func awaitCycles(t *testing.T, address string, n float64) {
	t.Helper()
	cycles := func() float64 {
		metrics := scrapeBallast(t, address)
		withMoves, _ := metrics.value("ballast_cycles_total", `"planned"`)
		without, _ := metrics.value("ballast_cycles_total", `"nothing"`)
		return withMoves + without
	}
	before := cycles()
	harness.Eventually(t, 2*time.Minute, fmt.Sprint(n, " more cycles"), func(context.Context) error {
		if done := cycles() - before; done < n {
			return fmt.Errorf("there were %v", done)
		}
		return nil
	})
}
