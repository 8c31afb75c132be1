//go:build integration

package integration

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"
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
