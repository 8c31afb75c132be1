package dashboard

import (
	"context"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/model/topicrank"
)

type splitTopic struct{ noTopics }

func (splitTopic) Detail(context.Context, topicrank.Query) (topicrank.Detail, error) {
	return topicrank.Detail{Topic: topicrank.Topic{Name: "topic://t/n/c"},
		Partitions: []topicrank.Partition{{Name: "segment://t/n/c/0000-ffff-0", Sealed: true},
			{Name: "segment://t/n/c/0000-7fff-1"}, {Name: "segment://t/n/c/8000-ffff-2"}}}, nil
}

func TestExplainListsTheSegmentsOfAScalableTopic(t *testing.T) {
	a := &api{hub: NewHub(About{}), o: Options{Topics: splitTopic{}}}
	const want = "name one of segment://t/n/c/0000-7fff-1, segment://t/n/c/8000-ffff-2"
	for _, name := range []string{"topic://t/n/c", "t/n/c"} {
		if _, err := a.subject(t.Context(), name); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}
