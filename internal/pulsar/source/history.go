package source

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/tableview"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// HistoryOptions say where the averages of bundles and brokers are kept.
type HistoryOptions struct {
	Log      topics.Log    // nil = they are kept nowhere
	Keep     bool          // write; without it what others wrote is read, if there is anything
	Interval time.Duration // between two writes; 0 = DefaultHistoryInterval
	Stepwise bool          // CatchUp reads the topics, nobody calls Run
	Logger   *slog.Logger
	// Create makes a topic before a process with Keep reads it; nil = none is made.
	Create func(ctx context.Context, topic string) error
}

// DefaultHistoryInterval is the time between two checkpoints of the averages.
const DefaultHistoryInterval = time.Minute

// History is the averages of bundles and brokers, kept on topics.BundleData and topics.BrokerAverages: whoever starts,
// or becomes the leader, goes on where the one before stopped. Only the process that acts writes. All values that
// changed are written, where Pulsar stores those of the heaviest bundles only, for a log takes them easily. What is
// gone gets a tombstone; nothing else ever ends a history, also not that nobody serves the bundle for a while (in
// Pulsar that does). Pulsar: ModularLoadManagerImpl.writeBundleDataOnZooKeeper.
type History struct {
	o        HistoryOptions
	bundles  *kept[event.BundleData]
	averages *kept[event.TimeAverageBrokerData]
	feeds    []*feed

	writing sync.Mutex // one write at a time
	mu      sync.Mutex // guards what follows; never held while writing, as a look asks
	written time.Time
	swept   time.Time       // when small changes were last written
	read    map[string]bool // the topics that have been read to their end
	awaited time.Time       // since when a look has waited for that
}

// NewHistory makes it; Open subscribes.
func NewHistory(o HistoryOptions) *History {
	if o.Interval <= 0 {
		o.Interval = DefaultHistoryInterval
	}
	h := &History{o: o, read: map[string]bool{}}
	h.bundles = newKept[event.BundleData](topics.BundleData, checkBundle, o.Logger)
	h.averages = newKept[event.TimeAverageBrokerData](topics.BrokerAverages, nil, o.Logger)
	h.feeds = []*feed{{topic: topics.BundleData, fold: h.bundles.view},
		{topic: topics.BrokerAverages, fold: h.averages.view}}
	return h
}

func checkBundle(key string) error {
	_, err := event.ParseBundle(key)
	return err
}

// spared is how long Open waits for the history.
const spared = 5 * time.Second

// Open subscribes to what was kept. When nothing was, and this process keeps nothing, there is no history to read. Nor
// is there for who only looks while the broker is dead that has it: what is so now is worth an answer, too.
func (h *History) Open(ctx context.Context) error {
	if h.o.Log == nil {
		return nil // it begins and ends with this process
	}
	asked, cancel := context.WithTimeout(ctx, spared)
	defer cancel()
	for _, f := range h.feeds {
		switch err := h.subscribe(asked, f); {
		case err == nil, errors.Is(err, topics.ErrNoTopic):
		case ctx.Err() == nil && !h.o.Keep:
			h.o.Logger.Warn("bundle averages are unavailable: using current traffic only", "error", err)
			return nil
		case ctx.Err() == nil && asked.Err() != nil: // its broker may be the one that needs relief
			h.o.Logger.Warn("degraded: cannot read the stored averages yet; balancing on current traffic", "error", err)
			return nil
		default:
			return errors.Join(err, h.Close())
		}
	}
	return nil
}

func (h *History) subscribe(ctx context.Context, f *feed) error {
	if h.o.Keep && h.o.Create != nil {
		if err := h.o.Create(ctx, f.topic); err != nil {
			return err
		}
	}
	sub, err := h.o.Log.Subscribe(ctx, f.topic,
		topics.SubscribeOptions{From: topics.Earliest, Compacted: true, Existing: !h.o.Keep})
	if err != nil {
		return fmt.Errorf("subscribe to %s: %w", f.topic, err)
	}
	f.replace(sub)
	return nil
}

// runLate feeds it from a topic that Open could not read. Planning does not wait for that one.
func (h *History) runLate(ctx context.Context, f *feed) error {
	h.mu.Lock()
	h.read[f.topic] = true
	h.mu.Unlock()
	for h.subscribe(ctx, f) != nil { // Open has warned
		if err := (cluster.SystemClock{}).Sleep(ctx, spared); err != nil {
			return err
		}
	}
	return f.run(ctx)
}

// Close ends the subscriptions and publishers.
func (h *History) Close() error {
	var errs []error
	for _, f := range h.feeds {
		if sub := f.subscription(); sub != nil {
			errs = append(errs, sub.Close())
		}
	}
	return errors.Join(append(errs, h.bundles.close(), h.averages.close())...)
}

// run feeds it until ctx ends.
func (h *History) run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, f := range h.feeds {
		if f.subscription() != nil {
			g.Go(func() error { return f.run(ctx) })
		} else if h.o.Keep && h.o.Log != nil {
			g.Go(func() error { return h.runLate(ctx, f) })
		}
	}
	return g.Wait()
}

// catchUp takes in what the topics hold now.
func (h *History) catchUp(ctx context.Context) error {
	for _, f := range h.feeds {
		if f.subscription() == nil {
			continue
		}
		if err := topics.CatchUp(ctx, f.subscription(), f.fold.Apply); err != nil {
			return fmt.Errorf("%s: %w", f.topic, err)
		}
	}
	return nil
}

// historyWait is how long planning waits for the stored averages. After that their topic counts as stalled.
const historyWait = 15 * time.Second

// behind is the first topic that is still being read for the first time; ok = false if there is none. One that was
// read, or cannot be, is not waited for: the averages go on in memory, and its broker may be the one that needs relief.
func (h *History) behind(now time.Time) (topic string, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, f := range h.feeds {
		sub := f.subscription()
		if sub == nil || h.read[f.topic] {
			continue
		}
		st := sub.Status()
		if h.read[f.topic] = st.CaughtUp; !st.Connected || st.CaughtUp {
			continue
		}
		if h.awaited.IsZero() {
			h.awaited = now
		}
		if now.Sub(h.awaited) < historyWait {
			return f.topic, true
		}
		h.read[f.topic] = true
		if h.o.Logger != nil {
			h.o.Logger.Warn("degraded: the stored averages have not arrived; balancing on current traffic", "topic", f.topic)
		}
	}
	return "", false
}

// Bundle is the averages of a bundle, nil if there are none.
func (h *History) Bundle(name string) *event.BundleData { return h.bundles.get(name) }

// take keeps what a snapshot's histories are now.
func (h *History) take(snap *balance.Snapshot) {
	for i := range snap.Bundles {
		if b := &snap.Bundles[i]; b.Data != nil && !event.IsBrokerBound(b.Namespace) {
			h.bundles.put(b.Name, *b.Data)
		}
	}
	for i := range snap.Brokers {
		if b := &snap.Brokers[i]; b.TimeAverage != nil {
			h.averages.put(b.ID, *b.TimeAverage)
		}
	}
}

// forget drops what is gone: bundles and brokers for which live says false.
func (h *History) forget(liveBundle, liveBroker func(string) bool) {
	h.bundles.forget(liveBundle)
	h.averages.forget(liveBroker)
}

// due says whether it is time to write.
func (h *History) due(now time.Time) bool {
	if !h.o.Keep {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.written.IsZero() {
		h.written, h.swept = now, now // the first write is an interval after the start
		return false
	}
	return now.Sub(h.written) >= h.o.Interval
}

// Write writes what changed since it was last written, by anybody. What could not be written is tried again at the next
// time.
func (h *History) Write(ctx context.Context, now time.Time) error { return h.write(ctx, now, nil) }

const (
	// significantChange is the fraction by which an average must change to be written at the next checkpoint.
	significantChange = 0.25
	// sweepEvery is how often smaller changes are written: as often as Pulsar stores these averages.
	sweepEvery = 15 * time.Minute
)

// checkpoint is the periodic write. It leaves out averages that have barely changed, such as those of idle bundles.
func (h *History) checkpoint(ctx context.Context, now time.Time) error {
	h.mu.Lock()
	sweep := now.Sub(h.swept) >= sweepEvery
	if sweep {
		h.swept = now
	}
	h.mu.Unlock()
	return h.write(ctx, now, func(stored, current *event.BundleData) bool {
		x, y := &stored.LongTermData, &current.LongTermData
		was, is := x.MsgThroughputIn+x.MsgThroughputOut, y.MsgThroughputIn+y.MsgThroughputOut
		if sweep {
			return x.NumSamples > 0 && was == 0 && is == 0 && stored.Topics == current.Topics
		}
		return math.Abs(was-is) <= significantChange*max(was, is)
	})
}

// write leaves out the bundles for which similar, unless nil, says that the stored value will do.
func (h *History) write(ctx context.Context, now time.Time, similar func(stored, now *event.BundleData) bool) error {
	if !h.o.Keep {
		return nil
	}
	h.writing.Lock()
	defer h.writing.Unlock()
	h.mu.Lock()
	h.written = now
	h.mu.Unlock()
	for _, f := range h.feeds {
		if f.subscription() == nil && h.o.Create != nil { // a producer could create it with partitions
			return fmt.Errorf("%s has not been opened yet", f.topic)
		}
	}
	limit := 64
	if h.o.Stepwise {
		limit = 1 // one after the other, always the same
	}
	return errors.Join(h.bundles.write(ctx, h.o.Log, limit, similar), h.averages.write(ctx, h.o.Log, limit, nil))
}

// wire is what is kept: plain data that is compared and written as JSON.
type wire interface {
	event.BundleData | event.TimeAverageBrokerData
}

// kept is the values of one compacted topic: as the topic has them, and as they are now.
type kept[T wire] struct {
	topic string
	view  *tableview.View[T]

	mu     sync.Mutex
	now    map[string]T
	stored map[string]T // as the topic has it
	pub    topics.Publisher
}

func newKept[T wire](topic string, check func(string) error, logger *slog.Logger) *kept[T] {
	k := &kept[T]{topic: topic, now: map[string]T{}, stored: map[string]T{}}
	decode := func(b []byte) (T, error) {
		var v T
		err := json.Unmarshal(b, &v)
		return v, err
	}
	k.view = tableview.New(tableview.Options[T]{Decode: decode, CheckKey: check, Logger: logger})
	k.view.Listen(k.heard)
	return k
}

// heard takes over what the topic says. The echo of what this process wrote changes nothing; what another process wrote
// is newer than what is known here.
func (k *kept[T]) heard(c tableview.Change[T]) {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch c.Kind {
	case tableview.Put:
		if before, ok := k.stored[c.Key]; !ok || before != c.New.Value {
			k.stored[c.Key], k.now[c.Key] = c.New.Value, c.New.Value
		}
	case tableview.Removed:
		if _, ok := k.stored[c.Key]; ok {
			delete(k.stored, c.Key)
			delete(k.now, c.Key)
		}
	default:
	}
}

func (k *kept[T]) get(key string) *T {
	k.mu.Lock()
	defer k.mu.Unlock()
	if v, ok := k.now[key]; ok {
		return &v
	}
	return nil
}

func (k *kept[T]) put(key string, v T) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.now[key] = v
}

func (k *kept[T]) forget(live func(string) bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	maps.DeleteFunc(k.now, func(key string, _ T) bool { return !live(key) })
}

// write brings the topic to what is known now.
func (k *kept[T]) write(ctx context.Context, log topics.Log, limit int, similar func(a, b *T) bool) error {
	changed, err := k.changed(similar)
	if err != nil || len(changed) == 0 {
		return err
	}
	if k.pub == nil {
		if k.pub, err = log.Publisher(ctx, k.topic, topics.PublishOptions{}); err != nil {
			return fmt.Errorf("write %s: %w", k.topic, err)
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(limit)
	for _, c := range changed {
		g.Go(func() error { return k.publish(ctx, c) })
	}
	return g.Wait()
}

// change is a value to write; no payload is a tombstone.
type change[T wire] struct {
	key     string
	value   T
	payload []byte
}

func (k *kept[T]) changed(similar func(a, b *T) bool) (out []change[T], err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for key, v := range k.now {
		if before, ok := k.stored[key]; ok && before == v || similar != nil && similar(&before, &v) {
			continue
		}
		payload, err := json.Marshal(&v)
		if err != nil {
			return nil, fmt.Errorf("write %s: %s: %w", k.topic, key, err)
		}
		out = append(out, change[T]{key, v, payload})
	}
	for key := range k.stored {
		if _, ok := k.now[key]; !ok {
			out = append(out, change[T]{key: key})
		}
	}
	slices.SortFunc(out, func(a, b change[T]) int { return strings.Compare(a.key, b.key) })
	return out, nil
}

// publish writes one value. It counts as stored from before it is sent, so that its echo is known as such.
func (k *kept[T]) publish(ctx context.Context, c change[T]) error {
	k.mu.Lock()
	before, had := k.stored[c.key]
	if c.payload == nil {
		delete(k.stored, c.key)
	} else {
		k.stored[c.key] = c.value
	}
	k.mu.Unlock()
	_, err := k.pub.Publish(ctx, c.key, c.payload)
	if err == nil {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if delete(k.stored, c.key); had {
		k.stored[c.key] = before
	}
	return fmt.Errorf("write %s: %s: %w", k.topic, c.key, err)
}

func (k *kept[T]) close() error {
	if k.pub == nil {
		return nil
	}
	err := k.pub.Close()
	k.pub = nil
	return err
}
