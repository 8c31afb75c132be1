package admin_test

import (
	"context"
	"net/http"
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
