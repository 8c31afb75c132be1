package doctor

import (
	"strings"
	"testing"
)

func TestQueuesAreNamedWithTheirRegistration(t *testing.T) {
	const path = "/admin/v2/scalable/t/n/clicks/subscriptions/billing"
	for missing, want := range map[bool]Severity{false: Info, true: Warning} {
		c := &checker{Facts: Facts{Queues: []Queue{{"topic://t/n/clicks", "billing", path, missing}}}}
		if c.queues(); len(c.out) != 1 || c.out[0].Severity != want || !strings.HasPrefix(c.out[0].Why.Text, "billing ") ||
			!strings.HasSuffix(c.out[0].Advice, "'"+path+"?type=QUEUE'") {
			t.Errorf("missing from a segment: %v; got %+v", missing, c.out)
		}
	}
}
