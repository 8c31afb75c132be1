package dashboard

import (
	"context"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/model/topicrank"
)

type splitTopic struct{ noTopics }

func (splitTopic) Detail(context.Context, topicrank.Query) (topicrank.Detail, error) {
	return topicrank.Detail{Partitions: []topicrank.Partition{{Name: "segment://t/n/c/0000-ffff-0", Sealed: true},
		{Name: "segment://t/n/c/0000-7fff-1"}, {Name: "segment://t/n/c/8000-ffff-2"}}}, nil
}

func TestExplainListsTheSegmentsOfAScalableTopic(t *testing.T) {
	a := &api{hub: NewHub(About{}), o: Options{Topics: splitTopic{}}}
	const want = "name one of segment://t/n/c/0000-7fff-1, segment://t/n/c/8000-ffff-2"
	if _, err := a.subject(t.Context(), "topic://t/n/c"); err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}
