package admin_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
)

func TestReadersShareOneTopicList(t *testing.T) {
	const route = "GET /admin/v2/broker-stats/topics"
	list := fake.Text(200, `{"t/n":{"0x00000000_0xffffffff":{"persistent":{"persistent://t/n/a":{"producerCount":1}}}}}`)
	impatient, giveUp := context.WithCancel(t.Context())
	answer := make(chan struct{})
	f := broker(t).On(route, func(w http.ResponseWriter, r *http.Request) {
		giveUp()
		<-answer
		list(w, r)
	})
	c := newClient(t, webclient.Options{}, f.URL)
	if _, err := c.Topics(impatient, f.ID(), time.Hour); err == nil {
		t.Error("a caller that gave up got no error")
	}
	close(answer)
	topics, err := c.Topics(t.Context(), f.ID(), time.Hour)
	live, _ := c.LiveTopics(t.Context(), f.ID(), time.Hour)
	if err != nil || len(topics) != 1 || len(live) != 1 || sent(f, route) != 1 {
		t.Fatalf("%v and %v after %d reads, want one read: %v", topics, live, sent(f, route), err)
	}
	f.On(route, fake.Text(500, ""))
	if topics, err := c.Topics(t.Context(), f.ID(), 0); err == nil || len(topics) > 0 {
		t.Errorf("a caller that needs a new list got %v, %v", topics, err)
	}
	if topics, err := c.Topics(t.Context(), f.ID(), time.Hour); err != nil || len(topics) != 1 {
		t.Errorf("another caller's failure hid the kept list: %v, %v", topics, err)
	}
}

func listOf(topics int) http.HandlerFunc {
	var all []string
	for i := range topics {
		all = append(all, fmt.Sprintf(`"persistent://t/n/%d":{"producerCount":1,"msgRateIn":%[1]d.5,`+
			`"subscriptions":{"s":{"consumers":[{}]}}}`, i))
	}
	return fake.Text(200, `{"t/n":{"0x00000000_0xffffffff":{"persistent":{`+strings.Join(all, ",")+`}}}}`)
}

func TestAPackedListServesAMoveButNotASweep(t *testing.T) {
	const route = "GET /admin/v2/broker-stats/topics"
	first, second := broker(t).On(route, listOf(100)), broker(t).On(route, listOf(10_000))
	c := newClient(t, webclient.Options{}, first.URL)
	read, err := c.Topics(t.Context(), first.ID(), time.Hour)
	_, pushedOut := c.Topics(t.Context(), second.ID(), time.Hour)
	kept, unpacked := c.Topics(t.Context(), first.ID(), time.Hour)
	if err := errors.Join(err, pushedOut, unpacked); err != nil || len(kept) != 100 {
		t.Fatalf("%d topics: %v", len(kept), err)
	}
	if &kept[0] == &read[0] || !reflect.DeepEqual(kept, read) || sent(first, route) != 1 {
		t.Errorf("after %d reads, want an equal copy of the first list", sent(first, route))
	}
	if listed, err := c.ListTopics(t.Context(), first.ID(), time.Hour); len(listed) != 100 || sent(first, route) != 2 {
		t.Errorf("a sweep got %d topics after %d reads: %v", len(listed), sent(first, route), err)
	}
}

func TestAHugeValueInATopicListIsRefusedWhileItIsRead(t *testing.T) {
	for _, begun := range []string{`"`, `{"`, `{"t/n":{"0x00000000_0xffffffff":{"persistent":{"t":{"unknown":"`} {
		f := broker(t).On("GET /admin/v2/broker-stats/topics", fake.Text(200, begun+strings.Repeat("x", 40<<20)))
		_, err := newClient(t, webclient.Options{}, f.URL).Topics(t.Context(), f.ID(), 0)
		if !errors.Is(err, webclient.BadAnswer) || !strings.Contains(err.Error(), "a value has more than 8388608 bytes") {
			t.Errorf("after %s: %v", begun, err)
		}
	}
}
