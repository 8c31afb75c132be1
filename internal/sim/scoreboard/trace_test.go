package scoreboard

import (
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

func TestReadTraceAcceptsCommonForms(t *testing.T) {
	want := Trace{Names: []string{"a", "b"}, Series: [][]float64{{1.5, 2, 9000}, {0, 4, 5}}}
	for name, text := range map[string]string{
		"plain":               "a,1.5,2,9000\nb,0,4,5",
		"BOM and CRLF":        "\ufeffa,1.5,2,9000\r\nb,0,4,5\r\n",
		"decimal comma":       "a;1,5;2,0;9000,00\nb;0,0;4,0;5,0\n",
		"tabs":                "a\t1.5\t2\t9e3\nb\t0\t4\t5\n",
		"title and header":    "Traffic,,,\n\nqueue,00:00,00:05,00:10\na,1.5,2,9000\n,,,\nb,0,4,5,\n",
		"plural header":       "Topics,0,300,600\na,1.5,2,9000\nb,0,4,5",
		"dates and durations": "Traffic, 25 Dec\nday,2026-01-01,2.1.2026,1/3\nat,0m,5 min,1h30m\na,1.5,2,9000\nb,0,4,5",
		"words":               "Traffic,7 days\nat,5 minutes,1 January,20260101T0000\na,1.5,2,9000\nb,0,4,5",
		"empty rows":          ",,,\na,1.5,2,9000\n  \nb,0,4,5",
		"numeric header":      "# export\nTopic,0,5,10\n\"a\", 1.5, 2, 9000\nb,0,4,5\n",
	} {
		got, err := ReadTrace(strings.NewReader(text))
		if diff := cmp.Diff(want, Trace{Names: got.Names, Series: got.Series}); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
		}
	}
}

func TestReadTraceNamesLineAndCause(t *testing.T) {
	for text, want := range map[string]string{
		"a,1,2,3\n\nb,1,2":             `line 3: "b" has 2 values, but line 1 has 3`,
		"a,1,-2":                       `line 1: column 3 is "-2"`,
		"a;1;1,234":                    `line 1: column 3 is "1,234"`,
		"a,1,2\na,1,2":                 "already on line 1",
		"a,1,2\nTotal,1,2":             "line 2: \"Total\" looks like a sum",
		"a,1,2\n\"b,1,2":               "line 2",
		"a,1x,2x\nb,1,2":               `line 1: column 2 is "1x"`,
		"a,\"1,200\",\"1,350\"\nb,1,2": `line 1: column 2 is "1,200"`,
		"a;1;2\nb,1,2\nc,1,2\nd,1,2":   `line 1: "a;1;2" uses another separator`,
		"at,600,900,1200\nb,1,2,3":     `line 1: "at" rises in equal steps`,
		"Title,x\nt,0,5,10\nb,1,2,3":   `line 2: "t" rises in equal steps`,
		"a 1 2 3\nb,1,2,3":             "another separator",
		"a,0,0":                        "no line has traffic",
		"":                             "no line has traffic",
	} {
		if _, err := ReadTrace(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error %v, want %q", text, err, want)
		}
	}
}

func TestTraceIsScaledAndInterpolated(t *testing.T) {
	trace := Trace{Names: []string{"a", "b"}, Series: [][]float64{{1, 5}, {1, 1}}}
	s, err := trace.Scenario("trace", time.Minute, 0.4)
	if err != nil {
		t.Fatal(err)
	}
	for after, want := range map[time.Duration]float64{0: 0.2, 30 * time.Second: 0.4, time.Hour: 0.6} {
		got := 0.0
		for _, b := range s.build(1).Config.Namespaces[0].Bundles {
			got += b.Traffic.Throughput() * b.Shape.Factor(settle+after) / (traceBrokers * full)
		}
		if math.Abs(got-want) > 1e-9 {
			t.Errorf("utilization after %v is %v, want %v", after, got, want)
		}
	}
	if _, err := trace.Scenario("trace", 400*time.Hour, 0.4); err == nil {
		t.Error("a trace of 33 days was accepted")
	}
}

func TestOrderOfSeriesDoesNotMatter(t *testing.T) {
	bundles := func(trace Trace) []simulate.Bundle {
		s, err := trace.Scenario("trace", time.Minute, 0.4)
		if err != nil {
			t.Fatal(err)
		}
		return s.build(1).Config.Namespaces[0].Bundles
	}
	one := bundles(Trace{Names: []string{"a", "b"}, Series: [][]float64{{1, 5}, {2, 1}}})
	other := bundles(Trace{Names: []string{"b", "a"}, Series: [][]float64{{2, 1}, {1, 5}}})
	if !reflect.DeepEqual(one, other) {
		t.Error("swapping two series changed the bundles")
	}
}

// Samples in step with these peaks would see all of them or none.
func TestTraceSamplesAreNotInStepWithTraffic(t *testing.T) {
	s, err := Trace{Series: [][]float64{slices.Repeat([]float64{0, 1}, 600)}}.Scenario("trace", 5*time.Second, 0.5)
	if err != nil {
		t.Fatal(err)
	}
	r, err := s.build(1).Run(nil)
	if err != nil {
		t.Fatal(err)
	}
	total := 0.0
	for _, x := range r.Samples {
		for _, load := range x.Loads {
			total += load
		}
	}
	if mean := total / traceBrokers / float64(len(r.Samples)); math.Abs(mean-0.5) > 0.05 {
		t.Errorf("the sampled mean utilization is %.2f, want 0.5", mean)
	}
}

func FuzzReadTrace(f *testing.F) {
	f.Add("Time,a\n10:00,1K msg/s\n10:01,\n10:03,2")
	f.Add(`[{"metric":{},"values":[[60,"1"],[120,"2"]]}]`)
	f.Add("Title\ntopic,0,5\na,1.5,2\n,,\nb,0,4\n")
	f.Fuzz(func(t *testing.T, text string) {
		trace, err := ReadTrace(strings.NewReader(text))
		if err == nil && (len(trace.Names) == 0 || len(trace.Names) != len(trace.Series)) {
			t.Errorf("accepted as %+v", trace)
		}
	})
}
