package promimport

import (
	"encoding/json"
	"math"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"

	"github.com/ballast-lb/ballast/internal/ops/promimport/promtest"
	"github.com/ballast-lb/ballast/internal/sim/recording"
)

// captured serves the raw samples that Prometheus took from three Pulsar 4.2.4 brokers every 30 seconds.
func captured(t *testing.T, path string) *promtest.Server {
	data, err := os.ReadFile(path)
	check(t, err)
	var matrix model.Matrix
	check(t, json.Unmarshal(data, &matrix))
	s := &promtest.Server{Scrape: 30}
	for _, x := range matrix {
		labels := promtest.Labels{}
		for name, value := range x.Metric {
			labels[string(name)] = string(value)
		}
		s.Add(labels["__name__"], func(at int64) float64 {
			for _, p := range x.Values {
				if age := at - p.Timestamp.Unix(); age >= 0 && age < s.Scrape {
					return float64(p.Value)
				}
			}
			return math.NaN()
		}, labels)
	}
	return s
}

// The series and the direct recordings are from TestImportAgreesWithDirectRecording. They are compared where the load
// is steady: on Modular after a surge and two moves, on Extensible before them.
func TestCapturedSeriesAgreeWithTheDirectRecording(t *testing.T) {
	for manager, c := range map[string]struct {
		steady int64 // Unix seconds
		source string
	}{"modular": {1798236500, "bundle"}, "extensible": {1798236955, "topic"}} {
		t.Run(manager, func(t *testing.T) {
			o := halfHour()
			o.Until, o.StatsPeriod = time.Unix(c.steady+120, 0), 15*time.Second
			r := mustImport(t, captured(t, "testdata/"+manager+".json"), o)
			r.says(t, "from "+c.source+" metrics")
			if class := r.open(t).Files[0].LoadManager; !strings.Contains(strings.ToLower(class), manager) {
				t.Errorf("load manager = %s", class)
			}
			traffic := func(rec *recording.Recording) map[string]float64 {
				samples, bytes := rec.Samples(), map[string]float64{}
				defer samples.Close()
				for samples.Next() && samples.Sample().At <= 1000*c.steady {
					for _, b := range samples.Sample().Brokers {
						bytes[b.ID] = b.Traffic.Bytes()
					}
				}
				return bytes
			}
			got, want := traffic(r.open(t)), traffic(imported{dir: "testdata/" + manager + ".avro"}.open(t))
			if len(got) != 3 {
				t.Fatalf("bytes/s = %v", got)
			}
			for id := range got {
				if !(math.Abs(got[id]/want[id]-1) <= 0.1) {
					t.Errorf("%s has %.0f bytes/s, recorded directly %.0f", id, got[id], want[id])
				}
			}
		})
	}
}
