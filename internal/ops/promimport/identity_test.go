package promimport

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/ops/promimport/promtest"
)

func TestBrokersAreNotMixedUp(t *testing.T) {
	for name, c := range map[string]struct {
		broker  string
		labels  promtest.Labels
		started float64
		want    string // in the error, or else in the notes
	}{
		"same name in another cluster": {"b1", promtest.Labels{"env": "test"}, 2,
			`with a broker "b1": choose one with --selector 'env=`},
		"shared instance":       {"b3", at(1), 1, `several brokers with the label instance="10.0.0.1:8080"`},
		"two ports":             {"b1", promtest.Labels{"instance": "10.0.0.1:8443"}, 1, `--selector 'instance=~".*:8443"'`},
		"two brokers on a host": {"b1", promtest.Labels{"instance": "10.0.0.1:8081"}, 2, "limits of 3 brokers"},
		"two routes":            {"b1", promtest.Labels{"job": "other"}, 1, "duplicate series that differ in instance, job"},
		"two jobs":              {"b3", promtest.Labels{"job": "other"}, 2, "belong to 2 scrape jobs"},
	} {
		t.Run(name, func(t *testing.T) {
			s, other := twoBrokers(), at(3)
			maps.Copy(other, c.labels)
			s.Broker(other, c.broker, constant(20))
			s.Add("process_start_time_seconds", constant(1), at(1))
			s.Add("process_start_time_seconds", constant(c.started), other)
			r, err := tryImport(t.Context(), t, Access{URL: serve(t, s)}, halfHour())
			if err == nil {
				r.says(t, c.want)
			} else if !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("error = %v, want %q", err, c.want)
			}
		})
	}
}

func TestAClusterThatEndsEarlyIsNotMerged(t *testing.T) {
	for _, scrape := range []int64{60, 120, 300} {
		s, other, life := twoBrokers(), at(3), constant(2).Between(0, minute(15))
		s.Scrape, other["env"] = scrape, "test"
		s.Broker(other, "b1", life)
		s.Add("process_start_time_seconds", constant(1), at(1))
		s.Add("process_start_time_seconds", life, other)
		_, err := tryImport(t.Context(), t, Access{URL: serve(t, s)}, halfHour())
		if !strings.Contains(fmt.Sprint(err), "choose one with --selector 'env=") {
			t.Errorf("scrapes every %ds: error = %v", scrape, err)
		}
	}
}

// With honored labels, a topic's series have Pulsar's namespace where the broker's have the pod's.
func TestAKubernetesNamespaceSelectsTopics(t *testing.T) {
	s := &promtest.Server{Scrape: 60}
	for i, namespace := range []string{"prod", "test"} {
		pod, topic := at(i+1), at(i+1)
		pod["namespace"], topic["namespace"] = namespace, "t/one"
		s.Broker(pod, "b1", constant(20))
		s.Topic(topic, "persistent://t/one/a", constant(float64(100*(i+1))))
	}
	o := halfHour()
	o.Selector, o.Bundles = Selector{`namespace="prod"`}, 1
	mustImport(t, s, o).expect(t, "0: b1 t/one=b1:100")
}

func TestOverridesThatMatchNoBrokerAreReported(t *testing.T) {
	o := halfHour()
	o.Capacities = map[string]load.Capacity{"*": {CPU: 400}, "b1:8080": {CPU: 200}, "b9:8080": {CPU: 100}}
	mustImport(t, twoBrokers(), o).says(t, "has 1 key without a broker", "Network limits of 2 brokers are unknown")
}
