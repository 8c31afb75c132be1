package topicrank

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

const low, high = "/0x00000000_0x80000000", "/0x80000000_0xffffffff"

var partitions = []Partition{
	{"persistent://a/x/big-partition-0", "a/x" + low, "b1", false, Load{BytesIn: 60, MessagesIn: 6, Entries: 1}},
	{"persistent://a/x/big-partition-1", "a/x" + high, "b2", false, Load{BytesOut: 60, Growth: -1, GrowthKnown: true}},
	{"persistent://a/x/Chatty", "a/x" + low, "b1", false, Load{BytesIn: 100, MessagesIn: 90, Entries: 9}},
	{"persistent://a/y/single", "a/y" + low, "b2", false, Load{BytesIn: 5, MessagesIn: 50, Entries: 50}},
	{"persistent://a/y/behind", "a/y" + low, "b2", false, Load{BytesIn: 4, Backlog: 7}},
	{"persistent://a/y/popular", "a/y" + low, "b2", false, Load{BytesIn: 3, Consumers: 9}},
	{"persistent://a/y/x-partition-", "a/y" + low, "b2", false, Load{BytesIn: 2, Growth: 1, GrowthKnown: true}},
	{"persistent://pulsar/system/own", "pulsar/system" + low, "b1", false, Load{BytesIn: 999}},
}

func TestQueries(t *testing.T) {
	for want, q := range map[string]Query{
		"big Chatty single":                  {Sort: "bytes", Limit: 3},
		"Chatty single":                      {Sort: "messages", Limit: 2},
		"single":                             {Sort: "entries", Limit: 1},
		"behind big":                         {Sort: "backlog", Limit: 2},
		"popular":                            {Sort: "clients", Limit: 1},
		"x-partition-":                       {Sort: "growth", Limit: 1},
		"Chatty big":                         {Sort: "bytes", Broker: "b1"},
		"big":                                {Sort: "bytes", Bundle: "a/x" + high},
		"single behind popular x-partition-": {Sort: "bytes", Namespace: "a/y"},
		"Chatty":                             {Sort: "bytes", Search: "cHAT"},
		"own big":                            {Sort: "bytes", System: true, Limit: 2},
		"own":                                {Sort: "bytes", Namespace: "pulsar/system"},
	} {
		var got []string
		for _, x := range Rank(partitions, q).Topics {
			got = append(got, x.Name[strings.LastIndexByte(x.Name, '/')+1:])
		}
		if err := q.Check(); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%+v gives %v and %v, want %s", q, got, err, want)
		}
	}
}

func TestPartitionsAddUp(t *testing.T) {
	r := Rank(partitions, Query{Sort: "bytes", Limit: 1})
	want := Topic{Name: "persistent://a/x/big", Partitions: 2, Brokers: []string{"b1", "b2"},
		Load: Load{BytesIn: 60, BytesOut: 60, MessagesIn: 6, Entries: 1, Growth: -1, GrowthKnown: true}}
	if diff := cmp.Diff(want, r.Topics[0]); diff != "" || r.Total != 6 || r.Sum.Bytes() != 234 {
		t.Errorf("%d topics with %v bytes/s (-want +got):\n%s", r.Total, r.Sum.Bytes(), diff)
	}
}

func TestInvalidQueriesNameTheField(t *testing.T) {
	for want, q := range map[string]Query{`sort is "size"`: {Sort: "size"}, "limit is -1": {Sort: "bytes", Limit: -1},
		`namespace is "a"`: {Sort: "bytes", Namespace: "a"}, `bundle is "a/x"`: {Sort: "bytes", Bundle: "a/x"}} {
		if err := q.Check(); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestMergeAddsUpAClientOfSeveralPartitions(t *testing.T) {
	part := func(bytes float64) *cluster.TopicParties {
		clients := []cluster.TopicClient{{Name: "p", Address: "h:1", Bytes: 3}, {Name: "p", Address: "h:2", Bytes: bytes}}
		return &cluster.TopicParties{Producers: clients,
			Subscriptions: []cluster.TopicSubscription{{Name: "s", Backlog: bytes, Consumers: clients}}}
	}
	clients := []cluster.TopicClient{{Name: "p", Address: "h:2", Bytes: 9}, {Name: "p", Address: "h:1", Bytes: 6}}
	want := cluster.TopicParties{Producers: clients,
		Subscriptions: []cluster.TopicSubscription{{Name: "s", Backlog: 9, Consumers: clients}}}
	if diff := cmp.Diff(want, Merge(part(1), nil, part(8))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// The first broker's statistics are from before segment 0 was split into 2 and 3. Segment 1 was replaced by 4 earlier.
func TestSealedSegmentsCountOnlyForWhatIsRead(t *testing.T) {
	segment := func(descriptor string, l Load) Partition {
		return Partition{Name: "segment://a/x/t/" + descriptor, Bundle: "a/x" + low, Broker: "b1", Load: l}
	}
	all := []Partition{
		segment("0000-7fff-0", Load{BytesIn: 40, BytesOut: 40, Producers: 1}),
		segment("8000-ffff-1", Load{BytesOut: 7, Consumers: 1}),
		segment("0000-3fff-2", Load{BytesIn: 20, BytesOut: 20, Producers: 1}),
		segment("4000-7fff-3", Load{BytesIn: 20, BytesOut: 20, Producers: 1}),
		segment("8000-ffff-4", Load{BytesIn: 30, BytesOut: 30, Producers: 1}),
	}
	MarkSealed(all)
	want := []Topic{{Name: "topic://a/x/t", Partitions: 3, Brokers: []string{"b1"},
		Load: Load{BytesIn: 70, BytesOut: 77, Producers: 3, Consumers: 1}}}
	for _, q := range []Query{{}, {Topic: "topic://a/x/t"}, {Search: "topic://a/x/t"}} {
		q.Sort = "bytes"
		if diff := cmp.Diff(want, Rank(all, q).Topics); diff != "" {
			t.Errorf("%+v: %s", q, diff)
		}
	}
}
