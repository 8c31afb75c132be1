package recording

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
)

func TestZonesAreRecorded(t *testing.T) {
	snap := (&balance.Snapshot{Now: 1, Brokers: []balance.Broker{{ID: "a:1", Zone: "east"}, {ID: "b:1", Zone: "west"}},
		Policies: policy.New(nil, nil, []policy.Domain{{Name: "rack", Brokers: []string{"a:1"}}}, nil)}).Index()
	sample := SampleOf(snap)
	read, _, err := readAll(record(t, Options{Dir: t.TempDir()}, []*Sample{sample})[0])
	check(t, err)
	if got := fmt.Sprint(read[0].Policies.Set().Domains()); got != "[{east [a:1]} {west [b:1]}]" {
		t.Errorf("the domains of a replay are %s", got)
	}
	hidden := anonymizer{}.sample(sample).Policies
	if got := fmt.Sprint(hidden.Set().Domains()); strings.Count(got, "domain-") != 2 || strings.Contains(got, "east") {
		t.Errorf("anonymized: %s", got)
	}
	sample.Policies.AntiAffinity = []Group{{Name: "g", Members: []string{"t/n"}}}
	if got := fmt.Sprint(sample.Policies.Set().Domains()); got != "[{rack [a:1]}]" {
		t.Errorf("with anti-affinity: %s", got)
	}
}
