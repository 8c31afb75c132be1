package admin

import (
	"context"
	"fmt"
)

const controllerCount = "pulsar_scalable_topic_controller_count"

// Controllers returns the number of scalable topics whose elected controller is a broker. It costs as much as Counters.
// Only a topic's statistics name its controller, but they elect one if there is none, which starts Pulsar's own splits
// and its deletion of sealed segments.
func (c *Client) Controllers(ctx context.Context, broker string) (int, error) {
	samples, err := c.Metrics(ctx, broker, controllerCount)
	switch {
	case err != nil:
		return 0, fmt.Errorf("count the controllers of scalable topics: %w", err)
	case len(samples) == 0:
		return 0, fmt.Errorf("the metrics of %s lack %s", broker, controllerCount)
	}
	return int(samples[0].Value), nil
}
