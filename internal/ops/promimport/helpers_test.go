package promimport

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/ops/promimport/promtest"
	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/replay"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
)

const (
	epoch   = 1767225600 // Unix seconds
	forever = 1 << 40
	whole   = "/0x00000000_0xffffffff"
)

func minute(m int64) int64 { return epoch + 60*m }

var at, constant = promtest.Target, promtest.Constant

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// halfHour imports the minutes 0 to 30, one sample each.
func halfHour() Options {
	return Options{Last: 30 * time.Minute, Until: time.Unix(minute(30), 0), Step: time.Minute, Bundles: 4,
		StatsPeriod: time.Minute}
}

// twoBrokers has the brokers b1 and b2, with the bundles t/one and t/two.
func twoBrokers() *promtest.Server {
	s := &promtest.Server{Scrape: 60}
	for i, name := range []string{"t/one", "t/two"} {
		s.Broker(at(i+1), fmt.Sprint("b", i+1), constant(20))
		s.Bundle(at(i+1), name+whole, constant(100))
	}
	return s
}

func serve(t testing.TB, h http.Handler) string {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL
}

type imported struct {
	Result
	dir string
}

func tryImport(ctx context.Context, t testing.TB, a Access, o Options) (r imported, err error) {
	server, err := Open(a)
	if err != nil {
		return r, err
	}
	defer server.Close()
	server.firstRetry = time.Microsecond
	im, err := Prepare(ctx, server, o)
	if err != nil {
		return r, err
	}
	r.dir = t.TempDir()
	r.Result, err = im.Run(ctx, recording.Options{Dir: r.dir, Start: im.Start()}, func(float64) {})
	return r, err
}

func mustImport(t testing.TB, h http.Handler, o Options) imported {
	t.Helper()
	r, err := tryImport(t.Context(), t, Access{URL: serve(t, h)}, o)
	check(t, err)
	return r
}

func (r imported) open(t testing.TB) *recording.Recording {
	t.Helper()
	rec, err := recording.Open(r.dir)
	check(t, err)
	return rec
}

func (r imported) samples(t testing.TB) (all []recording.Sample) {
	t.Helper()
	samples := r.open(t).Samples()
	for samples.Next() {
		s := *samples.Sample()
		if len(s.Bundles) == 0 { // not simulated
			continue
		}
		s.Brokers, s.Bundles = slices.Clone(s.Brokers), slices.Clone(s.Bundles)
		all = append(all, s)
	}
	if gaps := samples.Gaps(); len(gaps) > 0 || samples.Err() != nil {
		t.Fatalf("gaps %v, error %v", gaps, samples.Err())
	}
	return all
}

// expect compares the changes of the recording, each like "3: b1 b2? t/one=b1:100". The number is the minute of the
// scrape; ? marks a broker that is not reporting; a bundle has its owner and its inbound messages per second.
func (r imported) expect(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	previous, previousMinute := "", int64(-1)
	for _, s := range r.samples(t) {
		var words []string
		for _, b := range s.Brokers {
			words = append(words, b.ID+map[bool]string{false: "?"}[b.Reporting])
		}
		for _, b := range s.Bundles {
			words = append(words, fmt.Sprintf("%s=%s:%.0f", b.Name, b.Owner, b.Traffic.MsgIn))
		}
		text := strings.NewReplacer(":8080", "", whole, "", "000000", "", "0x", "").Replace(strings.Join(words, " "))
		m := ((s.At-recordingDelay.Milliseconds())/1000-epoch)/60 + 1
		if m != previousMinute+1 {
			got, previous = append(got, fmt.Sprintf("%d: gap", previousMinute+1)), ""
		}
		if text != previous {
			got = append(got, fmt.Sprintf("%d: %s", m, text))
		}
		previous, previousMinute = text, m
	}
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// says checks the notes that the recording keeps.
func (r imported) says(t *testing.T, want ...string) {
	t.Helper()
	notes := r.open(t).Notes()
	text := "Warnings: " + strings.Join(notes.Warnings, " ") + "\n" + strings.Join(notes.Assumptions, "\n")
	for _, part := range want {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing:\n%s", part, text)
		}
	}
}

func (r imported) compare(t testing.TB) *replay.Comparison {
	t.Helper()
	c, err := replay.Compare(t.Context(), r.open(t),
		replay.Options{Strategy: scoreboard.Ballast(), Progress: func(float64) {}})
	check(t, err)
	return c
}
