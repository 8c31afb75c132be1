package inspect

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance/policy"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/strategies"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/doctor"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics"
)

// examination finds out what doctor judges. What cannot be found out is noted, and the rest goes on.
type examination struct {
	*connect.Cluster
	facts  doctor.Facts
	orders engine.State // pause and drains in force

	observed *policy.Set // with the load; nil = none was
}

// DoctorOptions say how long the ownership log is followed, and what counts as stuck there; 0 = what brokers let be.
type DoctorOptions struct{ Watch, Stuck time.Duration }

// Doctor is what doctor judges.
func Doctor(ctx context.Context, c *connect.Cluster, o DoctorOptions) (doctor.Facts, error) {
	name, err := c.Admin.Name(ctx)
	if err != nil {
		return doctor.Facts{}, err
	}
	e := &examination{Cluster: c, facts: doctor.Facts{Cluster: name, Version: c.Version,
		Mode: c.Settings.Ballast.BallastMode}}
	e.all(ctx)
	err = e.ownership(ctx, o)
	return e.facts, err
}

func (e *examination) unchecked(area, about string, err error) {
	e.facts.Unchecked = append(e.facts.Unchecked, doctor.Unchecked{Area: area, About: about, Error: err.Error()})
}

func (e *examination) all(ctx context.Context) {
	if e.Outside != nil {
		e.facts.Outside = e.Outside.Error()
	} else {
		e.brokers(ctx)
	}
	e.connections(ctx)
	e.configuration(ctx)
	e.permissions(ctx)
	e.credentials(ctx)
	e.grants(ctx)
	e.system(ctx)
	e.schemas(ctx)
	if err := addKubernetes(ctx, e.Settings.Ballast, &e.facts); err != nil {
		e.unchecked(doctor.Kubernetes, "", err)
	}
	e.replicators(ctx)
	if err := e.retention(ctx); err != nil {
		e.unchecked(doctor.Storage, "retention", err)
	}
	if e.Outside == nil {
		if err := e.load(ctx); err != nil {
			e.unchecked(doctor.Load, "", err)
		}
		if err := e.scalable(ctx); err != nil {
			e.unchecked(doctor.Storage, "scalable topics", err)
		}
		e.zones(ctx)
		e.crash(ctx)
	}
	e.policies(ctx)
}

// policies reads them again only if the load's observation lacks some, because each namespace takes a request.
func (e *examination) policies(ctx context.Context) {
	set, err := e.observed, error(nil)
	if set == nil || len(set.Frozen()) > 0 {
		if set, err = e.Admin.Policies(ctx); err != nil {
			e.unchecked(doctor.Configuration, "policies", err)
			return
		}
	}
	e.facts.Policies = engine.PolicyView(&balance.Snapshot{Brokers: e.facts.Brokers, Policies: set}).Faults()
}

func (e *examination) brokers(ctx context.Context) {
	brokers, silent, err := e.Admin.Answers(ctx)
	if err != nil {
		e.unchecked(doctor.Brokers, "", err)
		return
	}
	e.facts.Brokers, e.facts.Silent, e.facts.Configs = brokers, map[string]string{}, map[string]map[string]string{}
	if e.facts.Lately, err = Wanted(ctx, e.Topics); err != nil {
		e.unchecked(doctor.Brokers, topics.History, err)
	}
	for id, err := range silent {
		e.facts.Silent[id] = err.Error()
	}
	for _, b := range brokers {
		if silent[b.ID] != nil {
			continue
		}
		config, err := e.Admin.RuntimeConfigOf(ctx, b.ID)
		if err != nil {
			e.unchecked(doctor.Configuration, b.ID, err)
		} else {
			e.facts.Configs[b.ID] = config
		}
		ahead, uncertain, err := e.Admin.Clock(ctx, b.ID)
		if err != nil {
			e.unchecked(doctor.Clocks, b.ID, err)
			continue
		}
		e.facts.Clocks = append(e.facts.Clocks, doctor.Clock{Broker: b.ID, Ahead: ahead.Milliseconds(),
			Uncertain: uncertain.Milliseconds()})
	}
}

// connections looks whether what Ballast's settings name is there.
func (e *examination) connections(ctx context.Context) {
	// connect has refused what is wrong
	if addresses, err := connect.BrokerAddresses(e.Settings.Ballast.BallastBrokerAddresses); err == nil {
		e.facts.Addressed = slices.Sorted(maps.Keys(addresses))
	}
}

func (e *examination) configuration(ctx context.Context) {
	e.facts.Problems = e.Settings.Check()
	if own := e.Settings.Ballast; !own.BallastHTTPAuthenticateMetrics {
		e.facts.PublicMetrics = own.BallastHTTPListenAddress
	}
	if err := e.Admin.NonPersistentError(ctx); err != nil {
		e.facts.NoNonPersistent = err.Error()
	}
	dynamic, err := e.Admin.DynamicConfig(ctx)
	if err != nil && !errors.Is(err, webclient.Unauthorized) { // then it is told among the permissions
		e.unchecked(doctor.Configuration, "dynamic configuration", err)
	}
	e.facts.Dynamic = dynamic
	registry, err := strategies.Registry(nil)
	if err != nil {
		e.unchecked(doctor.Configuration, "strategies", err)
		return
	}
	for _, s := range registry.Shedders {
		if s.Class != "" {
			e.facts.Shedders = append(e.facts.Shedders, s.Class)
		}
	}
}

// DeniedAtConnect returns the findings for a cluster that refused the first request with err.
func DeniedAtConnect(err error) []doctor.Finding {
	if refusal, ok := errors.AsType[*webclient.Error](err); ok {
		err = refusal
	}
	const what = "read the brokers' configuration"
	return []doctor.Finding{{Area: doctor.Permissions, Severity: doctor.Error, About: what, Advice: connect.AccessAdvice,
		Why: doctor.Denied.Because(plan.S("what", what), plan.S("mode", "every"), plan.S("answer", err.Error()))}}
}

// Denied says whether an error is that we may not do something, on admin REST or on a topic.
func Denied(err error) bool {
	return errors.Is(err, webclient.Unauthorized) || err != nil && strings.Contains(err.Error(), "AuthorizationError")
}

func (e *examination) probe(what, needed string, try func() error) {
	p := doctor.Probe{What: what, Needed: needed}
	if err := try(); Denied(err) {
		p.Denied = err.Error()
	} else if err != nil {
		e.unchecked(doctor.Permissions, what, err)
		return
	}
	e.facts.Probes = append(e.facts.Probes, p)
}

// system looks at the system namespace, and at what other Ballast processes do there.
func (e *examination) system(ctx context.Context) {
	var err error
	if e.facts.Replicated, err = e.Admin.ReplicationClusters(ctx, "pulsar/system"); errors.Is(err, webclient.NotFound) {
		e.facts.NoSystem = true
	} else if err != nil {
		e.unchecked(doctor.Replication, "pulsar/system", err)
	}
	if e.facts.Acting, err = e.Admin.Publishers(ctx, topics.Leader); err != nil {
		e.unchecked(doctor.TakeOver, topics.Leader, err)
	}
	if e.orders, err = Orders(ctx, e.Topics); err != nil {
		e.unchecked(doctor.TakeOver, topics.Decisions, err)
	}
	e.facts.Standing = e.orders.Standing()
	left, err := e.TakeOvers(e.Admin).Current(ctx)
	switch {
	case err != nil:
		e.unchecked(doctor.TakeOver, topics.Takeover, err)
	case left != nil:
		e.facts.Left = &doctor.Left{Instance: left.Instance, At: left.At, Keys: slices.Sorted(maps.Keys(left.Set))}
	}
}

func (e *examination) schemas(ctx context.Context) {
	for _, s := range []struct{ topic, class string }{{topics.BrokerLoadData, "BrokerLoadData"},
		{topics.TopBundles, "TopBundlesLoadData"}, {topics.ServiceUnitState, "ServiceUnitStateData"}} {
		versions, err := e.Admin.Schemas(ctx, s.topic)
		if err != nil {
			e.unchecked(doctor.Schemas, s.topic, err)
			continue
		}
		out := doctor.Schema{Topic: s.topic, Class: s.class}
		for _, v := range versions {
			out.Versions = append(out.Versions, doctor.SchemaVersion{Version: v.Version, Type: v.Type,
				Definition: v.Definition})
		}
		if len(versions) > 0 { // a Modular cluster has no such topics
			e.facts.Schemas = append(e.facts.Schemas, out)
		}
	}
}
