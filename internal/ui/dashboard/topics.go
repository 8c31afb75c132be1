package dashboard

import (
	"context"
	"errors"
	"fmt"

	"github.com/danielgtaylor/huma/v2"

	"github.com/ballast-lb/ballast/internal/model/topicrank"
	"github.com/ballast-lb/ballast/topics/event"
)

// TopicSource answers valid queries about a cluster's topics.
type TopicSource interface {
	List(ctx context.Context, q topicrank.Query) (topicrank.List, error)
	// Detail can fail with topicrank.ErrNotLoaded.
	Detail(ctx context.Context, q topicrank.Query) (topicrank.Detail, error)
}

type topicsQuery struct {
	Broker    string `query:"broker" maxLength:"300" doc:"host:port"`
	Bundle    string `query:"bundle" maxLength:"1000"`
	Namespace string `query:"namespace" maxLength:"1000"`
	Search    string `query:"search" maxLength:"1000" doc:"part of the name"`
	Client    string `query:"client" maxLength:"1000" doc:"part of the name or address of a producer or a consumer"`
	All       bool   `query:"all" doc:"include Pulsar's own namespaces"`
	Sort      string `query:"sort" enum:"bytes,messages,entries,backlog,clients,growth" default:"bytes"`
	Limit     int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}

type topicQuery struct {
	Name string `query:"name" required:"true" maxLength:"1000" doc:"a topic or one of its partitions"`
}

func (a *api) topics() {
	get(a, "/topics", "List the heaviest topics (ballast topics)", a.listTopics)
	get(a, "/topic", "Get a topic's clients and partitions (ballast topics TOPIC)", a.topic)
}

func (a *api) listTopics(ctx context.Context, in *topicsQuery) (topicrank.List, error) {
	q := topicrank.Query{Broker: in.Broker, Bundle: in.Bundle, Namespace: in.Namespace, Search: in.Search,
		Client: in.Client, System: in.All, Sort: in.Sort, Limit: in.Limit}
	return askTopics(ctx, a, q, TopicSource.List)
}

func (a *api) topic(ctx context.Context, in *topicQuery) (topicrank.Detail, error) {
	name, _ := event.Topic(in.Name)
	if name == "" {
		return topicrank.Detail{}, huma.Error422UnprocessableEntity(
			fmt.Sprintf("name is %q: it must be tenant/namespace/topic", in.Name))
	}
	return askTopics(ctx, a, topicrank.Query{Topic: name, Sort: "bytes"}, TopicSource.Detail)
}

// askTopics checks a query, and gives each error its status.
func askTopics[T any](ctx context.Context, a *api, q topicrank.Query,
	ask func(TopicSource, context.Context, topicrank.Query) (T, error)) (out T, err error) {
	if err := q.Check(); err != nil {
		return out, huma.Error422UnprocessableEntity(err.Error())
	}
	if a.o.Topics == nil {
		return out, errNothing
	}
	if cy := a.hub.Last(); q.Broker != "" && cy != nil && cy.Snapshot.BrokerIndex(q.Broker) < 0 {
		return out, huma.Error422UnprocessableEntity(
			fmt.Sprintf("broker is %q: it must be the host:port of a registered broker", q.Broker))
	}
	limited, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	switch out, err = ask(a.o.Topics, limited, q); {
	case errors.Is(err, topicrank.ErrNotLoaded):
		return out, huma.Error404NotFound(err.Error())
	case err != nil && limited.Err() != nil:
		return out, huma.Error503ServiceUnavailable("The topics could not be listed in time. Try again.")
	case err != nil:
		return out, huma.Error503ServiceUnavailable(err.Error())
	}
	return out, nil
}
