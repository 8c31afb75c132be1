package connect

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/util/fetch"
	"github.com/ballast-lb/ballast/topics/pulsar"
)

const (
	responsiveWithin = 500 * time.Millisecond // a broker that takes longer is replaced, if another is faster
	mostCandidates   = 8                      // brokers asked in one search
	resolveLimit     = 500 * time.Millisecond // for the DNS queries of namesBrokers
)

// brokerFinder keeps track of one registered broker that answers promptly. It is not safe for concurrent use.
type brokerFinder struct {
	admin      *admin.Client
	serviceURL string

	id     string // "" = none was found yet
	broker pulsar.Broker
}

// find costs one small request for as long as the same broker stays responsive.
func (f *brokerFinder) find(ctx context.Context) (pulsar.Broker, error) {
	if f.id != "" {
		brief, cancel := context.WithTimeout(ctx, responsiveWithin)
		defer cancel()
		if f.admin.Ready(brief, f.id) == nil {
			return f.broker, nil
		}
	}
	ids, err := f.admin.BrokerIDs(ctx)
	if err != nil {
		return pulsar.Broker{}, err
	}
	direct := f.broker.Direct || f.id == "" && namesBrokers(ctx, f.serviceURL, ids)
	ids = slices.DeleteFunc(ids, func(id string) bool { return id == f.id })
	rand.Shuffle(len(ids), func(i, k int) { ids[i], ids[k] = ids[k], ids[i] })
	ids = ids[:min(len(ids), mostCandidates)]
	found, failed := make([]pulsar.Broker, len(ids)), make([]error, len(ids))
	tls := strings.HasPrefix(f.serviceURL, "pulsar+ssl:")
	first := fetch.Hedge(ctx, len(ids), func(int) time.Duration { return responsiveWithin / 5 },
		func(ctx context.Context, i int) bool {
			found[i].Admin, found[i].Service, failed[i] = f.admin.Endpoints(ctx, ids[i], tls)
			return failed[i] == nil
		})
	if first < 0 {
		return pulsar.Broker{}, errors.Join(append(failed, errors.New("no other registered broker answers"))...)
	}
	f.id, f.broker = ids[first], found[first]
	f.broker.Direct = direct
	return f.broker, nil
}

// namesBrokers reports whether a host of a service URL is that of a registered broker, by name or by IP address. The
// latter also recognizes a headless Kubernetes service.
func namesBrokers(ctx context.Context, serviceURL string, ids []string) bool {
	given, registered := hosts(serviceURL, true), hosts(strings.Join(ids, ","), true)
	if meet(given, registered) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, resolveLimit)
	defer cancel()
	names := slices.Concat(given, registered)
	addresses := make([][]string, len(names))
	var queries sync.WaitGroup
	for i, name := range names {
		queries.Go(func() { addresses[i], _ = net.DefaultResolver.LookupHost(ctx, name) }) // unknown = no match
	}
	queries.Wait()
	return meet(slices.Concat(addresses[:len(given)]...), slices.Concat(addresses[len(given):]...))
}
