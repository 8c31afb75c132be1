package admin

import (
	"context"
	"net/http"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// UnloadTopic implements cluster.TopicUnloader. It follows no redirect, so a topic that has just moved is left alone.
func (c *Client) UnloadTopic(ctx context.Context, broker, topic string) error {
	op := "unload " + topic
	path, err := topicPath(topic)
	if err != nil {
		return webclient.Refuse(op, err)
	}
	at, err := c.address(ctx, broker)
	if err != nil {
		return err
	}
	_, err = c.WriteAt(ctx, op, at, webclient.Request{Method: http.MethodPut, Path: "/admin/v2" + path + "/unload",
		Redirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }})
	return err
}
