package leader_test

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/status/incidentlog"
	"github.com/ballast-lb/ballast/internal/ui/incidentreport"
)

// rollback.sh adds this test to the last release. It must list and show the incidents of TestOwnTopicsOpenWhole.
func TestIncidentsOpen(t *testing.T) {
	w := newTown(1, 6)
	defer w.stop()
	for _, m := range readFixture(t, "e9ddb15a") {
		w.publish(t, m)
	}
	var list incidentlog.List
	for _, r := range w.records() {
		list.Add(&r.Record)
	}
	kinds := map[string]bool{}
	for _, r := range list.All() {
		x := r.Incident
		kinds[string(x.Kind)] = true
		story := strings.Join(incidentreport.Story(x), "\n")
		if _, err := incidentreport.Document("town", x); err != nil || x.Start == 0 || !strings.Contains(story, x.Broker) {
			t.Errorf("%s reads as %q: %v", x.ID, story, err)
		}
	}
	if !kinds["overload"] || !kinds["stuck"] || !kinds["lost"] {
		t.Errorf("the kinds are %v", kinds)
	}
}
