package simulate

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// BrokerIDs are the ids of the registered brokers, ordered.
func (e *Embedded) BrokerIDs(ctx context.Context) (out []string, err error) {
	err = e.ask(ctx, func(c *Cluster) error {
		for _, b := range c.registered() {
			out = append(out, b.ID)
		}
		return nil
	})
	return out, err
}

// LiveTopics tells of none: what is owned is served here.
func (e *Embedded) LiveTopics(context.Context, string, time.Duration) ([]cluster.TopicClients, error) {
	return nil, errors.ErrUnsupported
}

// Clients counts nothing.
func (e *Embedded) Clients(context.Context, string, string) (*cluster.TopicClients, error) {
	return nil, nil
}

// Prepare is nil at once.
func (e *Embedded) Prepare(context.Context, string, string) error { return nil }

// Lookup is not needed by who knows no topic.
func (e *Embedded) Lookup(context.Context, string, string) (string, error) {
	return "", errors.New("an embedded cluster has no topics to look up")
}

// Answers reports whether a broker answers admin requests.
func (e *Embedded) Answers(id string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	_, err := e.c.answering(id)
	return err == nil && !e.c.faults.admin.Down
}

// LoadManagerOf is the class name of a broker's load manager.
func (e *Embedded) LoadManagerOf(ctx context.Context, id string) (class string, err error) {
	err = e.ask(ctx, func(c *Cluster) error {
		_, err := c.answering(id)
		class = c.cfg.Kind.class()
		return err
	})
	return class, err
}

// LoadReport is the load report of a Modular or a Simple broker; Extensible ones fail, as real ones do.
func (e *Embedded) LoadReport(ctx context.Context, id string) (r event.BrokerReport, err error) {
	err = e.ask(ctx, func(c *Cluster) error {
		switch c.cfg.Kind {
		case Extensible:
			return &Error{Status: http.StatusInternalServerError, Err: errUnsupported, no: true}
		case Simple:
			d, err := c.simpleReport(id)
			r.Simple = d
			return err
		}
		d, err := c.LoadReport(id)
		if err != nil {
			return err
		}
		d.Bundles, d.LastStats = slices.Clone(d.Bundles), slices.Clone(d.LastStats)
		r.Local = &d
		return nil
	})
	return r, err
}

// BundleStats are the statistics of all bundles that a broker serves, as its topics' statistics add up.
func (e *Embedded) BundleStats(ctx context.Context, id string) (out []event.NamedBundleStats, err error) {
	err = e.ask(ctx, func(c *Cluster) error {
		b, err := c.answering(id)
		if err == nil {
			out = slices.Clone(b.stats)
		}
		return err
	})
	return out, err
}
