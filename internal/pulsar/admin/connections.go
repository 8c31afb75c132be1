package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// Connections returns a broker's topics that have clients, and since when. It reads the statistics that brokers renew
// once a minute by default, so unlike Clients it loads no topic and needs no names. The answer is large: ask seldom.
func (c *Client) Connections(ctx context.Context, broker string) (topics []cluster.Connections, err error) {
	err = c.readAt(ctx, "count the clients of "+broker, broker, webclient.Request{Path: "/admin/v2/broker-stats/topics",
		MaxAnswer: maxStatistics, Accept: func(r io.Reader) (err error) {
			topics, err = readConnections(r)
			return err
		}})
	return topics, err
}

func readConnections(r io.Reader) (out []cluster.Connections, err error) {
	d := json.NewDecoder(r)
	err = eachMember(d, func(namespace string) error {
		return eachMember(d, func(hashRange string) error {
			bundle := namespace + "/" + hashRange
			return eachMember(d, func(string) error {
				return eachMember(d, func(topic string) error {
					var a connectionsAnswer
					if err := d.Decode(&a); err != nil {
						return fmt.Errorf("topic %s: %w", topic, err)
					}
					if c := a.connections(topic, bundle); c.Clients > 0 {
						out = append(out, c)
					}
					return nil
				})
			})
		})
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

type connectionsAnswer struct {
	ProducerCount int
	Publishers    connectionTimes // empty unless exposePublisherStats is true
	Subscriptions map[string]struct{ Consumers connectionTimes }
}

func (a *connectionsAnswer) connections(topic, bundle string) cluster.Connections {
	c := cluster.Connections{Topic: topic, Bundle: bundle, Clients: a.ProducerCount, Since: a.Publishers.earliest()}
	for _, s := range a.Subscriptions {
		c.Clients, c.Since = c.Clients+len(s.Consumers), max(c.Since, s.Consumers.earliest())
	}
	return c
}

type connectionTimes []struct{ ConnectedSince string }

// earliest returns the Unix ms of the oldest connection, or 0.
func (all connectionTimes) earliest() (first int64) {
	for _, c := range all {
		first = earlier(first, c.ConnectedSince)
	}
	return first
}

// earlier returns the earlier of a time in Unix ms and a client's connectedSince, or 0 if neither is known.
func earlier(first int64, connectedSince string) int64 {
	if at, err := time.Parse(time.RFC3339, connectedSince); err == nil && (first == 0 || at.UnixMilli() < first) {
		return at.UnixMilli()
	}
	return first
}
