package inspect

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/model/topicrank"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// listedTopic has the fields and the size of a topic with two clients on Pulsar 4.2.4. Its bytes/s are left open.
const listedTopic = `{"publishers":[{"msgRateIn":6.132,"msgThroughputIn":12767.444,"averageMsgSize":2082.0,
"address":"/10.61.0.100:39342","producerId":19,"producerName":"local-0-7","clientVersion":"Pulsar-Go-v0.19.0",
"connectedSince":"2020-01-03T09:09:41.727689459Z","metadata":{}}],"replication":{},"subscriptions":{"s":{"consumers":[{
"address":"/10.61.0.100:39342","consumerName":"dbqyt","availablePermits":930,"msgRateOut":6.132,"messageAckRate":0.0,
"connectedSince":"2020-01-03T09:09:41.691215839Z","msgThroughputOut":12767.433,"msgRateRedeliver":0.0,"metadata":{},
"avgMessagesPerEntry":4,"clientVersion":"Pulsar-Go-v0.19.0"}],"msgBacklog":0,"msgRateExpired":0.0,"msgRateOut":6.132,
"messageAckRate":0.0,"msgThroughputOut":12767.433,"msgRateRedeliver":0.0,"numberOfEntriesSinceFirstNotAckedMessage":1,
"totalNonContiguousDeletedMessagesRange":0,"type":"Exclusive","filterProcessedMsgCount":0,"filterAcceptedMsgCount":0,
"filterRejectedMsgCount":0,"filterRescheduledMsgCount":0}},"producerCount":1,"averageMsgSize":2082.0,"msgRateIn":6.0,
"msgRateOut":6.0,"msgInCount":1570,"bytesInCount":3268740,"msgOutCount":1570,"bytesOutCount":3268740,
"msgThroughputIn":%d,"msgThroughputOut":0,"storageSize":3268740,"backlogSize":0,"pendingAddEntriesCount":0,
"filteredEntriesCount":0}`

// topicCluster serves some brokers, each with the topics t/bB/tI of 1000*B+I bytes/s. The last ones refuse.
func topicCluster(t testing.TB, brokers, topics, refusing int) (c *connect.Cluster, ids []string) {
	for b := range brokers {
		mux := http.NewServeMux()
		registry := func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(ids) }
		mux.HandleFunc("/admin/v2/brokers", registry)
		mux.HandleFunc("/admin/v2/broker-stats/topics", func(w http.ResponseWriter, _ *http.Request) {
			if b >= brokers-refusing {
				http.Error(w, `{"reason":"no"}`, http.StatusForbidden)
				return
			}
			out, comma := bufio.NewWriter(w), ""
			fmt.Fprintf(out, `{"t/b%d":{"0x00000000_0xffffffff":{"persistent":{`, b)
			for i := range topics {
				fmt.Fprintf(out, `%s"persistent://t/b%d/t%d":`+listedTopic, comma, b, i, 1000*b+i)
				comma = ","
			}
			fmt.Fprint(out, "}}}}")
			_ = out.Flush() // the client reports a short answer
		})
		server := httptest.NewServer(mux)
		t.Cleanup(server.Close)
		ids = append(ids, server.Listener.Addr().String())
	}
	client, err := admin.New(webclient.Options{URLs: []string{"http://" + ids[0]}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	layered, err := connect.Resolve("")
	if err != nil {
		t.Fatal(err)
	}
	return &connect.Cluster{Admin: client, Settings: layered}, ids
}

func TestTopicsOfASilentBrokerAreAGap(t *testing.T) {
	c, ids := topicCluster(t, 3, 5, 1)
	done := 0.0
	all, err := ReadTopics(t.Context(), c, "", func(fraction float64) { done = fraction })
	if err != nil || done != 1 {
		t.Fatalf("progress %v: %v", done, err)
	}
	list := all.List(topicrank.Query{Sort: "bytes", Limit: 1})
	if first := list.Topics[0]; list.Total != 10 || first.Name != "persistent://t/b1/t4" || first.Entries != 3 ||
		!first.GrowthKnown || len(list.Missing) != 1 || list.Missing[0].Broker != ids[2] {
		t.Errorf("got %+v", list)
	}
	_, err = all.Detail(t.Context(), c.Admin, topicrank.Query{Sort: "bytes", Topic: "persistent://t/b2/t0"})
	if !errors.Is(err, topicrank.ErrNotLoaded) || !strings.Contains(err.Error(), ids[2]) {
		t.Errorf("a topic of the silent broker: %v", err)
	}
	if _, err := ReadTopics(t.Context(), c, ids[2], func(float64) {}); err == nil {
		t.Error("no broker has answered, but there is no error")
	}
}

func TestATopicThatHasJustMovedCountsOnceAtItsNewOwner(t *testing.T) {
	on := func(broker string, connectedAt int64) []listedPartition {
		return []listedPartition{{topicrank.Partition{Name: "persistent://t/n/moved", Broker: broker}, connectedAt}}
	}
	if got := distinct([][]listedPartition{on("first", 1), on("new", 3), on("old", 2)}); len(got) != 1 ||
		got[0].Broker != "new" {
		t.Errorf("got %+v", got)
	}
}

// BenchmarkTopics ranks 300,000 topics on 100 brokers. The time and the memory include those of the brokers.
func BenchmarkTopics(b *testing.B) {
	for b.Loop() {
		c, _ := topicCluster(b, 100, 3000, 0)
		all, err := ReadTopics(b.Context(), c, "", func(float64) {})
		if err != nil {
			b.Fatal(err)
		}
		if list := all.List(topicrank.Query{Sort: "bytes", Limit: 20}); list.Total != 300_000 {
			b.Fatalf("%d topics; missing: %v", list.Total, list.Missing)
		}
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	b.ReportMetric(float64(m.Sys)/1e6, "MB")
}
