package inspect

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/ops/doctor"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/internal/util/configfile"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// load reads the load data as a plan would.
func (e *examination) load(ctx context.Context) error {
	overrides, err := configfile.Capacities(e.Settings.Ballast.BallastCapacityOverridesFile)
	if err != nil {
		return err
	}
	if len(overrides) == 0 && e.orders.Model != nil {
		overrides = e.orders.Model.Overrides
	}
	e.facts.Overridden, e.facts.Capacities = slices.Sorted(maps.Keys(overrides)), overrides
	e.PreparePlans(ctx)
	cy, _, err := Plan(ctx, e.Cluster, PlanOptions{Estimate: true, Orders: e.orders})
	if e.checkBrokers(ctx, cy.Snapshot); cy.Snapshot == nil { // an unknown strategy is a finding of its own
		return err
	}
	e.facts.Blind = slices.Clone(cy.Blind)
	channel := e.Extensible() && !source.InMetadataStore(e.Settings.Settings)
	if len(cy.Blind) == 0 && !channel { // otherwise the ownership check reports these
		e.facts.Blind = slices.Clone(cy.Frozen)
	}
	load := status.LoadOf(cy)
	load.Led = e.facts.Acting > 0
	Attribute(ctx, e.Cluster, load)
	e.facts.Overloads, e.facts.Applications = load.Overloads(), load.ApplicationDelays()
	e.facts.Delays, e.facts.Limits = load.Delays(), map[string]*loadreport.ObservedLimit{}
	e.facts.Carried = map[string]float64{}
	for _, b := range load.Brokers {
		e.facts.Limits[b.Name], e.facts.Carried[b.Name] = b.ObservedLimit, b.Carried
	}
	e.facts.Avoided = load.Avoided()
	e.facts.Stuck, e.facts.SweepGaps = load.Stuck(), stuck.Gaps(cy.Snapshot)
	if e.facts.Acting > 0 {
		return e.leaderBlindness(ctx)
	}
	if load.Outage().IsZero() { // that explains any topic's standstill
		e.sweep(ctx, cy.Snapshot)
	}
	return nil
}

// sweep searches for stuck topics in place of a leader.
func (e *examination) sweep(ctx context.Context, snap *balance.Snapshot) {
	began := time.Now()
	sweeps := brokerwatch.SweepOnce(ctx, e.Swept(), snap)
	e.facts.SweptOnce, e.facts.Stuck, e.facts.SweepGaps = true, nil, nil
	for _, id := range snap.BrokerIDs() {
		x := sweeps[id]
		if e.facts.Stuck = append(e.facts.Stuck, stuck.On(&balance.Broker{ID: id, Sweep: &x})...); x.Gap != "" {
			e.facts.SweepGaps = append(e.facts.SweepGaps, stuck.GapOf(id, x.Gap, time.Since(began).Milliseconds()))
		}
	}
}

// checkBrokers adds health and latency to the brokers' facts, and the load that these are judged by.
func (e *examination) checkBrokers(ctx context.Context, snap *balance.Snapshot) {
	if snap == nil { // an outage can be why the load is unknown
		snap = (&balance.Snapshot{Settings: e.Settings.Settings, Brokers: slices.Clone(e.facts.Brokers)}).Index()
	}
	e.observed = snap.Policies
	snap = e.Checked(ctx, nil, snap, brokerwatch.Inquiry{Latency: true})
	for i := range e.facts.Brokers {
		b := &e.facts.Brokers[i]
		if at := snap.BrokerIndex(b.ID); at >= 0 {
			x := &snap.Brokers[at]
			b.SetHealth(x.CurrentHealth())
			b.PublishLatency, b.Stale = x.PublishLatency, x.Stale
			b.Load, b.Local, b.Report = x.Load, x.Local, x.Report
			b.Estimated = x.Estimated
		}
	}
}

// leaderBlindness adds what the running leader reports: some inconsistencies show only over several load reports.
func (e *examination) leaderBlindness(ctx context.Context) error {
	records, err := Records(ctx, e.Topics)
	for _, r := range slices.Backward(records) {
		if r.Kind == engine.KindPlan {
			e.facts.Blind = append(e.facts.Blind, r.Blind...)
			break
		}
	}
	return err
}

// replicators finds the topics that really are replicated. The namespace's list of clusters does not tell: brokers
// exempt most topics in pulsar/system (Pulsar: SystemTopic.checkReplication, NonPersistentTopic.checkReplication).
func (e *examination) replicators(ctx context.Context) {
	if len(e.facts.Replicated) < 2 {
		return
	}
	names := []string{topics.Decisions, topics.Commands, topics.Leader}
	if e.Extensible() { // elsewhere Ballast writes the load topics, with replication disabled
		if !source.InMetadataStore(e.Settings.Settings) {
			names = append(names, topics.ServiceUnitState)
		}
		names = append(names, topics.BrokerLoadData, topics.TopBundles)
	}
	e.facts.Replicators = map[string][]string{}
	for _, topic := range names {
		if clusters, err := e.Admin.Replicators(ctx, topic); err != nil {
			e.unchecked(doctor.Replication, topic, err)
		} else if len(clusters) > 0 {
			e.facts.Replicators[topic] = clusters
		}
	}
}

// retention finds the policy of each topic that Ballast writes continuously: the topic's, else the namespace's, else
// the broker's default (Pulsar: BrokerService.getManagedLedgerConfig).
func (e *examination) retention(ctx context.Context) error {
	namespace, err := e.Admin.NamespaceRetention(ctx, event.SystemNamespace)
	if err != nil {
		return err
	}
	names := []string{topics.Decisions, topics.History}
	if !e.Extensible() {
		names = append(names, topics.BundleData, topics.BrokerAverages)
	}
	e.facts.Retention = map[string]doctor.Retention{}
	for _, topic := range names {
		var own *admin.Retention
		if e.Runtime["topicLevelPoliciesEnabled"] == "true" && e.Runtime["systemTopicEnabled"] == "true" {
			if own, err = e.Admin.TopicRetention(ctx, topic); err != nil {
				return err
			}
		}
		e.facts.Retention[topic] = doctor.Retention(*cmp.Or(own, namespace, admin.DefaultRetention(e.Runtime)))
	}
	return nil
}
