package admin_test

import (
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
)

func servedFile(t *testing.T, name string) http.HandlerFunc {
	body, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return fake.Text(http.StatusOK, string(body))
}

func TestTopicProfileOfARealList(t *testing.T) {
	f := broker(t).On("GET /admin/v2/broker-stats/topics", servedFile(t, "topics.json"))
	all, err := newClient(t, webclient.Options{}, f.URL).ProfiledTopics(t.Context(), f.ID())
	i := slices.IndexFunc(all, func(s cluster.ProfiledTopic) bool { return strings.HasSuffix(s.Topic, "h2/t029") })
	if err != nil || i < 0 {
		t.Fatalf("%d topics, %v", len(all), err)
	}
	want := cluster.TopicProfile{Batch: 1, Backlog: 2433, Totals: cluster.Rates{801883, 801883, 2954},
		ConnectedAt: time.Date(2026, 11, 29, 23, 6, 16, 467e6, time.UTC).UnixMilli()} // the consumer came first
	if all[i].Profile != want {
		t.Errorf("got %+v, want %+v", all[i].Profile, want)
	}
	if want := "127.0.0.1:59740\nh2-0-8\nouojf"; all[i].Parties != want {
		t.Errorf("its clients are %q, want %q", all[i].Parties, want)
	}
}

func TestTopicParties(t *testing.T) {
	const path = "GET /admin/v2/persistent/t/ns/"
	f := broker(t).On(path+"real/stats", servedFile(t, "topic-stats.json")).On(path+"mirrored/stats", fake.Text(
		http.StatusOK, `{"replication":{"west":{"inboundConnection":"/10.0.0.9:4","msgThroughputIn":5,"msgRateOut":2}}}`))
	f.On(path+"deleted/stats", fake.Reason(http.StatusNotFound, "Topic not found"))
	c := newClient(t, webclient.Options{}, f.URL)
	const address, version = "10.61.0.100:39342", "Pulsar-Go-v0.19.0"
	for name, want := range map[string]*cluster.TopicParties{
		"real": {Producers: []cluster.TopicClient{{Name: "local-1-1", Address: address, Version: version,
			Bytes: 31145.82246430799, Messages: 14.959568906968295}},
			Subscriptions: []cluster.TopicSubscription{{Name: "s", Type: "Exclusive", Backlog: 2241,
				Consumers: []cluster.TopicClient{{Name: "yedii", Address: address, Version: version}}}}},
		"mirrored": {Producers: []cluster.TopicClient{{Name: "pulsar.repl.west", Address: "10.0.0.9:4", Bytes: 5}},
			Subscriptions: []cluster.TopicSubscription{{Name: "pulsar.repl.west", Type: "Replication", Messages: 2}}},
		"deleted": nil,
	} {
		got, err := c.TopicParties(t.Context(), f.ID(), "persistent://t/ns/"+name)
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
		}
	}
}
