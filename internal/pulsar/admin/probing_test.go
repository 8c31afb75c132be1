package admin_test

import (
	"fmt"
	"testing"

	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
)

// Each pair of statistics is from a partition on a real 4.2.4 broker, five seconds apart.
func TestStatisticsShowWhatHoldsATopic(t *testing.T) {
	const topic = "persistent://shop/jobs/t"
	for name, want := range map[string]loadstate.Hold{
		"scheduled": loadstate.HoldNone, "commits": loadstate.HoldNone, "dispatch-limit": loadstate.HoldNone,
		"publish-limit": loadstate.HoldPublishLimit, "slow-consumer": loadstate.HoldConsumers,
		"key-shared": loadstate.HoldConsumers,
	} {
		var m delay.Meter
		for i := range int64(2) {
			f := fake.New(t)
			f.On("GET /admin/v2/persistent/shop/jobs/t/stats", gzipped(fmt.Sprintf("testdata/holds/%s-%d.json.gz", name, i+1)))
			flow, err := newClient(t, webclient.Options{}, f.URL).TopicFlow(t.Context(), f.ID(), topic)
			if err != nil || flow == nil {
				t.Fatalf("%s: got %v, %v", name, flow, err)
			}
			for _, s := range flow.Subscriptions {
				if throttled := s.Throttled > 0; throttled != (name == "dispatch-limit") {
					t.Errorf("%s: its subscription is %+v", name, s)
				}
			}
			at := 1_000_000 + 5000*i
			m.Add(delay.Reading{At: at, Topic: &delay.TopicReading{Name: topic, Flow: flow}})
			m.Add(delay.Reading{At: at, End: &delay.StepEnd{Check: true}})
		}
		if w := m.Readings().Topics[0]; delay.Wait(w, false) > 0 || w.Hold != want || m.Suspected() {
			t.Errorf("%s: got %+v, want the hold %q and no wait for the broker", name, w, want)
		}
	}
}
