package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics/event"
)

// Why nothing, or nothing useful, is done with a bundle.
var (
	alreadyThere   = plan.Code{ID: "ALREADY_THERE", Template: "{broker} owns it already"}
	nobodyOwns     = plan.Code{ID: "NOBODY_OWNS_IT", Template: "no broker owns it: the next lookup assigns it"}
	splitsOneTopic = plan.Code{ID: "SPLIT_OF_ONE_TOPIC",
		Template: "it has {topics} topics: a split cannot divide a topic; partition the topic to spread it, " +
			"or name its segment if it is scalable"}
	hotSegment = plan.Code{ID: "BUNDLE_HAS_HOT_SEGMENT",
		Template: "{segment} has most of its traffic, which only that segment's split divides: " +
			"run ballast split {segment} --execute"}
)

// The words that stand for a bundle, as pulsar-admin has them.
const (
	largest = "LARGEST" // most topics
	hottest = "HOT"     // most throughput
)

// Move is the move of a bundle to a broker, which flag names.
func (l *Live) Move(ctx context.Context, name, flag, to string, why plan.Reason) ([]plan.Decision, []plan.LeftOut,
	error) {
	b, err := l.selected(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	broker, err := l.Broker(flag, to)
	if err != nil {
		return nil, nil, err
	}
	switch bundle, ok, err := l.owned(ctx, b.String()); {
	case err != nil:
		return nil, nil, err
	case !ok:
		return nil, []plan.LeftOut{{Bundle: b.String(), Why: nobodyOwns.Because()}}, nil
	case bundle.Owner == broker && bundle.State == event.Owned:
		return nil, []plan.LeftOut{{Bundle: b.String(), Broker: broker, Why: alreadyThere.Because(plan.S("broker", broker))}},
			nil
	default:
		return []plan.Decision{l.decision(plan.Transfer, bundle.Name, bundle.Owner, broker, why)}, nil, nil
	}
}

// Unload are the unloads of a bundle, or of all bundles of a namespace that have an owner.
func (l *Live) Unload(ctx context.Context, name string, why plan.Reason) (ds []plan.Decision, left []plan.LeftOut,
	err error) {
	names, err := l.named(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	for _, name := range names {
		switch b, ok, err := l.owned(ctx, name); {
		case err != nil:
			return nil, nil, err
		case ok:
			ds = append(ds, l.decision(plan.Unload, name, b.Owner, "", why))
		default:
			left = append(left, plan.LeftOut{Bundle: name, Why: nobodyOwns.Because()})
		}
	}
	return ds, left, nil
}

// Split is the split of the bundle that a name or one of the words stands for, and what speaks against it. The words
// count in a namespace, or in all if that is "". at are the hashes to split at; none = as the brokers choose. The name
// of a segment or a scalable topic stands for that segment, and not for its bundle.
func (l *Live) Split(ctx context.Context, name, namespace string, at []string, why plan.Reason) (ds []plan.Decision,
	left []plan.LeftOut, err error) {
	switch part, err := l.part(ctx, name); {
	case err != nil:
		return nil, nil, err
	case cluster.IsSegment(part) && (len(at) > 0 || namespace != ""):
		return nil, nil, errors.New("a segment is always split in the middle: omit --at and --namespace")
	case cluster.IsSegment(part):
		ds, err = l.splitSegment(ctx, part, why)
		return ds, nil, err
	}
	bundle, err := l.splittable(ctx, name, namespace)
	if name == hottest { // it can be a bundle of one topic, which is not selected
		left = l.HotSegment(ctx, l.top(hottest, namespace, 1))
	} else {
		left = l.HotSegment(ctx, bundle)
	}
	if err != nil && len(left) > 0 {
		err = fmt.Errorf("cannot split %s: %s", left[0].Bundle, left[0].Why)
	}
	if err != nil {
		return nil, nil, err
	}
	if err := checkBoundaries(bundle.Name, at); err != nil {
		return nil, nil, err
	}
	if bundle.Known && bundle.Stats.Topics < 2 && len(left) == 0 {
		left = append(left, plan.LeftOut{Bundle: bundle.Name,
			Why: splitsOneTopic.Because(plan.N("topics", bundle.Stats.Topics))})
	}
	d := l.decision(plan.Split, bundle.Name, bundle.Owner, "", why)
	d.Boundaries = at
	return []plan.Decision{d}, left, nil
}

// HotSegment returns the advice to split a segment, if that has most of a bundle's traffic. b may be nil.
func (l *Live) HotSegment(ctx context.Context, b *balance.Bundle) []plan.LeftOut {
	if b == nil {
		return nil
	}
	segment := l.Admin.HotSegment(ctx, b.Owner, b.Name)
	if segment == "" {
		return nil
	}
	return []plan.LeftOut{{Bundle: b.Name, Why: hotSegment.Because(plan.S("segment", segment))}}
}

// splittable is the bundle that a name or one of the words stands for.
func (l *Live) splittable(ctx context.Context, name, namespace string) (*balance.Bundle, error) {
	if name == largest || name == hottest {
		return l.most(ctx, name, namespace)
	}
	if namespace != "" {
		return nil, fmt.Errorf("--namespace belongs to %s and %s, not to a bundle's name", largest, hottest)
	}
	b, err := l.selected(ctx, name)
	if err != nil {
		if up := strings.ToUpper(name); up == largest || up == hottest {
			err = fmt.Errorf("%w; did you mean %s?", err, up)
		}
		return nil, err
	}
	if found, ok, err := l.owned(ctx, b.String()); ok || err != nil {
		return found, err
	}
	return nil, fmt.Errorf("bundle %s has no owner, so it cannot be split: look up one of its topics first", name)
}

// most is the bundle with most topics or most throughput, of those that a split can divide.
func (l *Live) most(ctx context.Context, word, namespace string) (*balance.Bundle, error) {
	if namespace != "" {
		if _, err := l.Admin.Bundles(ctx, namespace); err != nil {
			return nil, fmt.Errorf("--namespace %s: %w", namespace, err)
		}
	}
	if best := l.top(word, namespace, 2); best != nil {
		return best, nil
	}
	return nil, errors.New("no bundle has two topics or more: a split would not help")
}

// top is the bundle that a word stands for among those with at least so many topics, or nil.
func (l *Live) top(word, namespace string, topics int64) (best *balance.Bundle) {
	score := func(b *balance.Bundle) float64 {
		if word == largest {
			return float64(b.Stats.Topics)
		}
		return b.Stats.MsgThroughputIn + b.Stats.MsgThroughputOut
	}
	for i := range l.Look.Snapshot.Bundles {
		b := &l.Look.Snapshot.Bundles[i]
		if !b.Known || b.Owner == "" || b.Stats.Topics < topics || namespace != "" && b.Namespace != namespace ||
			!event.IsOrdinary(b.Namespace) {
			continue
		}
		if best == nil || score(b) > score(best) {
			best = b
		}
	}
	return best
}

// checkBoundaries checks that hashes lie inside a bundle and rise.
func checkBoundaries(bundle string, at []string) error {
	if len(at) == 0 {
		return nil
	}
	b, err := event.ParseBundle(bundle)
	if err != nil {
		return err
	}
	hash := b.Range.String()
	texts := append([]string{hash[:10]}, at...)
	if err := event.CheckBoundaries(append(texts, hash[11:])); err != nil {
		return fmt.Errorf("--at: %w; they must be ascending and inside %s", err, hash)
	}
	return nil
}

// named are the bundles that a name stands for: one, or all of a namespace.
func (l *Live) named(ctx context.Context, name string) ([]string, error) {
	_, text, _ := event.CutBundle(name)
	if topic, _ := event.Topic(name); topic != "" || strings.HasPrefix(text, "0x") {
		b, err := l.selected(ctx, name)
		return []string{b.String()}, err
	}
	if err := checkNamespace(name); err != nil {
		return nil, err
	}
	names, err := l.Admin.Bundles(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("namespace %s: %w", name, err)
	}
	return names, nil
}

// checkNamespace checks the form tenant/namespace.
func checkNamespace(name string) error {
	parts := strings.Split(name, "/")
	if len(parts) < 2 || len(parts) > 3 || strings.Contains(name, "//") || strings.HasPrefix(name, "/") ||
		strings.HasSuffix(name, "/") || strings.Contains(name, ":/") {
		return fmt.Errorf("%q is neither a bundle nor a namespace: it must be tenant/namespace/0x........_0x........ "+
			"or tenant/namespace", name)
	}
	return nil
}

// Bundle is a bundle that exists, given by its name or by a topic of it.
func (s *Session) Bundle(ctx context.Context, name string) (event.BundleName, error) {
	if topic, _ := event.Topic(name); topic != "" {
		of, err := s.Admin.BundleOf(ctx, topic)
		if err != nil {
			return event.BundleName{}, err
		}
		name = of
	}
	b, err := event.ParseBundle(name)
	if err != nil {
		return b, err
	}
	all, err := s.Admin.Bundles(ctx, b.Namespace)
	if err != nil {
		return b, fmt.Errorf("bundle %s: %w", name, err)
	}
	if slices.Contains(all, b.String()) {
		return b, nil
	}
	for _, other := range all {
		if o, err := event.ParseBundle(other); err == nil && o.Range.Contains(b.Range.Lower) {
			return b, fmt.Errorf("bundle %s does not exist: namespace %s has %s, such as %s", name, b.Namespace,
				units.Count(len(all), "bundle"), other)
		}
	}
	return b, fmt.Errorf("bundle %s does not exist in namespace %s", name, b.Namespace)
}

// Broker is the id of a registered broker as operators may write it; flag says where.
func (l *Live) Broker(flag, name string) (string, error) {
	id := BrokerID(name)
	if l.Look.Snapshot.BrokerIndex(id) >= 0 {
		return id, nil
	}
	return "", inspect.NotRegistered(flag, name, l.Look.Snapshot.BrokerIDs())
}

// BrokerID is a broker's id without what belongs to an address.
func BrokerID(name string) string {
	return strings.TrimSuffix(strings.TrimPrefix(strings.TrimPrefix(name, "http://"), "https://"), "/")
}

// decision is an action on a bundle with what is known of it.
func (l *Live) decision(action plan.Action, bundle, source, destination string, why plan.Reason) plan.Decision {
	d := plan.Decision{Action: action, Bundle: bundle, Source: source, Destination: destination, Label: "Success",
		PulsarReason: plan.Admin, Intent: plan.Intent{Kind: plan.Manual}, Why: why}
	if i := l.Look.Snapshot.BundleIndex(bundle); i >= 0 {
		s := l.Look.Snapshot.Bundles[i].Stats
		d.Throughput, d.MsgRate, d.Topics = s.MsgThroughputIn+s.MsgThroughputOut, s.MsgRateIn+s.MsgRateOut, s.Topics
	}
	return d
}

// owned returns a bundle if a broker serves it. Load reports can omit a bundle, or still list one that has just moved,
// so the brokers are asked. If they do not answer, the owner in the reports stands, also for its other bundles.
func (l *Live) owned(ctx context.Context, bundle string) (*balance.Bundle, bool, error) {
	reported := ""
	if i := l.Look.Snapshot.BundleIndex(bundle); i >= 0 {
		if reported = l.Look.Snapshot.Bundles[i].Owner; reported != "" && slices.Contains(l.slowOwners, reported) {
			return &l.Look.Snapshot.Bundles[i], true, nil
		}
	}
	began := time.Now()
	o, err := l.Views.Owner(ctx, bundle, reported)
	if err != nil || time.Since(began) > time.Second {
		l.slowOwners = append(l.slowOwners, reported)
	}
	switch {
	case err == nil && o.State == event.Owned && o.Owner != "" && o.Owner != reported:
		l.Look.Snapshot = l.Look.Snapshot.WithOwners(map[string]string{bundle: o.Owner})
	case reported == "":
		return nil, false, err
	}
	return &l.Look.Snapshot.Bundles[l.Look.Snapshot.BundleIndex(bundle)], true, nil
}
