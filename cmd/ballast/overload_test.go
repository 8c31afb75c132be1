package main

import (
	"strings"
	"testing"
)

func TestEveryCommandReportsOverload(t *testing.T) {
	t.Parallel()
	s := three()
	for i := range s.Brokers {
		s.Brokers[i].CPU, s.Brokers[i].Bundles = 7.6, 6
	}
	const verdict, remedy = "Overloaded: 3 of 3 brokers are above 85%; b1 has CPU at 95%.", "luster is full"
	for _, strategy := range []string{"ballastStrategy=Hindsight", shed + "ThresholdShedder"} {
		s.says(t, []string{"plan", "--set", strategy}, exitOK, verdict, remedy)
	}
	s.says(t, []string{"plan", "-o", "json"}, exitOK, `"balance": "overloaded"`, `"code": "OVERLOAD_CLUSTER_FULL"`)
	s.says(t, []string{"brokers"}, exitOK, verdict, remedy, "overloaded, leader")
	stdout, _, code := ballast(t, nil, append([]string{"doctor"}, s.serve(t)...)...)
	if flat := strings.Join(strings.Fields(stdout), " "); code == exitOK ||
		!strings.Contains(flat, "BROKER_ABOVE_THRESHOLD b1:8080: CPU is at 95% (limit 85%) -> the cluster is full") {
		t.Errorf("exit code %d:\n%s", code, stdout)
	}
}
