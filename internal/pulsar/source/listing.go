package source

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/util/fetch"
	"github.com/ballast-lb/ballast/topics/event"
)

// Why ownership in the metadata store is unknown.
var (
	Syncing = plan.Code{ID: "FROZEN_OWNERSHIP_SYNC",
		Template: "loadBalancerServiceUnitTableViewSyncer is {value}: bundle ownership is uncertain until it is None"}
	StaleUnlisted = plan.Code{ID: "STALE_BUNDLES_UNLISTED", Template: "{broker} does not list its bundles: {error}"}
)

const (
	// The pause between two reads of a broker's list is listShare times the duration of the last, within these limits.
	listShare                  = 50
	minListPause, maxListPause = time.Second, 30 * time.Second
	standbyListPause           = time.Minute
	// listLife is the age of its list from which a broker is stale. Every move confirms the owner first.
	listLife = 2 * time.Minute
	// syncerPause is the time between two checks that no migration of the ownership has begun.
	syncerPause = 30 * time.Second
)

// errStarting is the error of an empty list: a broker that has started always owns its heartbeat bundle.
var errStarting = errors.New("its load manager has not started")

// InMetadataStore reports whether Extensible brokers with these settings keep ownership in the metadata store, rather
// than on the topic of the service unit state channel.
func InMetadataStore(s *settings.Settings) bool {
	return !strings.HasSuffix(s.LoadManagerServiceUnitStateTableViewClassName, "ServiceUnitStateTableViewImpl")
}

// listing reads what Extensible brokers say they own. One observation at a time uses it.
type listing struct {
	*listedOwners
	lists  fetch.Map[[]string] // by broker
	syncer fetch.Value[string]
}

func newListing(o *PublishedOptions) *listing {
	return &listing{listedOwners: &listedOwners{cluster: o.Cluster, now: o.Now, atOnce: atOnce(o.Stepwise),
		unowned: map[string]time.Time{}, verdicts: map[string]verdict{}}}
}

// listOwners fills in the owners from the brokers' lists, marks the brokers without a recent list as stale, and
// freezes the look while ownership is uncertain. anew is as for book.turn.
func (v *Published) listOwners(ctx context.Context, in *Inputs, look *cluster.Look, now time.Time) (anew bool) {
	l, ids := v.listing, (&balance.Snapshot{Brokers: in.Brokers}).BrokerIDs()
	l.lists.Keep(ids)
	reads := []fetch.Done{l.syncer.Refresh(&v.reads, now, syncerPause, func(ctx context.Context) (string, error) {
		config, err := l.cluster.RuntimeConfig(ctx)
		return config["loadBalancerServiceUnitTableViewSyncer"], err
	})}
	for i := range in.Brokers {
		if b := &in.Brokers[i]; b.LoadManager == extensible.Class { // the request can deadlock any other broker
			reads = append(reads, v.refreshList(b.ID, now))
		}
	}
	fetch.Wait(ctx, v.patience(), reads...)

	lists, pending := make(map[string]ownedList, len(ids)), []string(nil)
	for i := range in.Brokers {
		b := &in.Brokers[i]
		s := l.lists.Of(b.ID).State()
		lists[b.ID] = ownedList{s.Value, s.At}
		if s.Running != nil && !s.Finished() {
			pending = append(pending, b.ID)
		}
		if b.Stale.IsZero() && (now.Sub(s.At) > listLife || errors.Is(s.Err, errStarting)) {
			why := "it has not answered in time"
			if s.Err != nil {
				why = s.Err.Error()
			}
			b.Stale = StaleUnlisted.Because(plan.S("broker", b.ID), plan.S("error", why))
			in.Load = slices.DeleteFunc(in.Load, func(x Heard[event.BrokerLoadData]) bool { return x.Key == b.ID })
		}
	}
	if len(pending) > 0 && !v.warm {
		look.Frozen = append(look.Frozen, NotHeard.Because(plan.S("brokers", strings.Join(pending, ", "))))
	}
	if value := l.syncer.State().Value; !slices.Contains([]string{"", "None", "null"}, value) {
		look.Frozen = append(look.Frozen, Syncing.Because(plan.S("value", value)))
	}
	in.Owners, anew = l.update(ctx, lists)
	return anew
}

func (v *Published) refreshList(broker string, now time.Time) fetch.Done {
	list := v.listing.lists.Of(broker)
	pause := min(max(minListPause, listShare*list.State().Took), maxListPause)
	if v.o.Process.Standby() {
		pause = standbyListPause
	} else if !v.warm { // a new leader must not plan on the lists that it read on standby
		pause = minListPause
	}
	return list.Refresh(&v.reads, now, pause, func(ctx context.Context) ([]string, error) {
		bundles, err := v.o.Cluster.Owned(webclient.WithReadTimeout(ctx, cluster.SlowLimit), broker)
		if err == nil && len(bundles) == 0 {
			err = errStarting
		}
		return bundles, err
	})
}

// HasChannel reports whether the view follows the service unit state channel. Without it there is no history of
// ownership: Ownership is empty, and Watch reports nothing.
func (v *Published) HasChannel() bool { return v.listing == nil }

// stillOwned returns the bundles that a draining broker owns, given those that it lists.
func (v *Published) stillOwned(broker string, listed []string) ([]string, error) {
	switch {
	case v.HasChannel():
		return listed, nil
	case len(listed) == 0:
		return nil, errStarting
	}
	return v.listing.withoutRefuted(broker, listed), nil
}
