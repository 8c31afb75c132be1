package pulsar

import (
	"strings"
	"time"

	"github.com/ballast-lb/ballast/topics"
)

const (
	// ownVolatile begins the names of Ballast's non-persistent topics.
	ownVolatile = "non-persistent://pulsar/system/ballast-"
	// keepEvery is how often a publisher looks whether its topic has vanished. Looking sends nothing.
	keepEvery = time.Second
)

// vanishes reports whether a topic is a load topic that is gone whenever its bundle moves.
func vanishes(n topics.Name) bool {
	name := n.String()
	return strings.HasPrefix(name, ownVolatile) || name == topics.BrokerLoadData || name == topics.TopBundles
}

// keepTopic creates the topic again as soon as the library has closed the producer for lack of it, so that readers need
// not wait for the next event. It ends when the publisher is closed.
func (p *publisher) keepTopic() {
	retry := newBackoff(p.log.options.OperationTimeout)
	for pause := keepEvery; ; {
		select {
		case <-p.log.ctx.Done():
			return
		case <-time.After(pause):
		}
		producer, err := p.ready()
		if err != nil {
			return
		}
		if pause = keepEvery; !producer.closed() {
			retry.Reset()
			continue
		}
		if _, err := p.replace(p.log.ctx, producer); err != nil {
			p.log.logger.Debug("cannot create a topic again yet", "topic", p.name.String(), "error", err)
			pause += retry.NextBackOff()
		}
	}
}
