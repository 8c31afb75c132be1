package brokerwatch

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

func TestAFoldedListReturnsUnchangedWithTheRecordsInUse(t *testing.T) {
	w := new(watch)
	for i := range 1000 {
		listed := cluster.ActiveTopic{Topic: fmt.Sprint("persistent://t/n/", i), Bundle: fmt.Sprint("t/n/", i%20),
			Rates: cluster.Rates{float64(i) / 3, 7, 1}, Profile: cluster.TopicProfile{Batch: 4}}
		w.active = append(w.active, &topic{ActiveTopic: listed, signal: unreadSignal(listed)})
	}
	w.chosen = choose(w.active, usualTopics)
	w.active[999].gone, w.candidates = true, []*topic{w.active[998]}
	before, batches := slices.Clone(w.active), w.batches()
	if w.fold(); w.active != nil || len(w.folded.records) != usualTopics+2 || w.size() != 1000 {
		t.Fatalf("%d of %d topics have a record", len(w.folded.records), w.size())
	}
	if before[0].Rates[0]++; w.activeTopics()[0] != before[0].ActiveTopic || !reflect.DeepEqual(w.batches(), batches) {
		t.Error("the folded list hides a change of a record, or has other batch sizes")
	}
	if w.unfold(); !reflect.DeepEqual(w.active, before) || w.active[0] != before[0] || w.active[998] != w.candidates[0] {
		t.Error("the list has changed")
	}
}
