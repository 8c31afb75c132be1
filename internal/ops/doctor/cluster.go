package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/balance/strategies"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

// What is found about brokers, versions and configuration.
var (
	Silent = plan.Code{ID: "BROKER_SILENT", Template: "the broker is not responding: {error}"}
	Fewer  = plan.Code{ID: "BROKERS_MISSING",
		Template: "{count} brokers are registered, but {lately} are expected"}
	NoLeader      = plan.Code{ID: "NO_BROKER", Template: "no broker is registered"}
	OutOfReach    = plan.Code{ID: "BROKERS_OUT_OF_REACH", Template: "{error}"}
	NoContact     = plan.Code{ID: "CONNECTION_FAILED", Template: "{problem}: {error}"}
	MixedVersions = plan.Code{ID: "VERSIONS_MIXED", Template: "brokers run different versions: {versions}"}
	Untested      = plan.Code{ID: "VERSION_UNTESTED", Template: "Pulsar {version} is untested; tested versions: " +
		"{tested}"}
	MixedManagers = plan.Code{ID: "LOAD_MANAGERS_MIXED", Template: "brokers run different load managers: {managers}"}
	BadSetting    = plan.Code{ID: "SETTING", Template: "{text}"}
	ConfigDiffers = plan.Code{ID: "CONFIG_DIFFERS", Template: "brokers have different values: {values}"}
	NoSuchBroker  = plan.Code{ID: "BROKER_ADDRESS_UNKNOWN",
		Template: "ballastBrokerAddresses names {broker}, which is not registered; registered brokers: {registered}"}
	ManagerDynamic = plan.Code{ID: "DYNAMIC_LOAD_MANAGER",
		Template: "loadManagerClassName is set dynamically to {value}: " +
			"it changes the load manager of running brokers, and of every broker that starts"}
	UnknownShedder = plan.Code{ID: "DYNAMIC_UNKNOWN_STRATEGY",
		Template: "loadBalancerLoadSheddingStrategy is set dynamically to the unknown strategy {value}; " +
			"brokers accept nonexistent classes without an error"}
	NobodyBalances = plan.Code{ID: "NOBODY_BALANCES",
		Template: "{key} is false and Ballast has no leader: nothing is balancing the cluster"}
	SyncerOn = plan.Code{ID: "TABLE_VIEW_SYNCER",
		Template: "loadBalancerServiceUnitTableViewSyncer is {value}: ownership is being copied between two stores"}
	SplittingOff = plan.Code{ID: "DYNAMIC_SPLITTING_OFF",
		Template: "loadBalancerAutoBundleSplitEnabled was set to false dynamically: hot bundles are not split"}
	LeftTakeOver = plan.Code{ID: "TAKE_OVER_LEFT",
		Template: "{instance} changed {keys} at {at} and did not restore them, and Ballast has no leader"}
	ActingTakeOver = plan.Code{ID: "TAKE_OVER_IN_FORCE",
		Template: "{instance} is balancing the cluster and has changed {keys}; they are restored on exit"}
	SeveralActing = plan.Code{ID: "SEVERAL_LOCKS", Template: "{count} producers hold the leader lock; expected one"}
	NoSystem      = plan.Code{ID: "SYSTEM_NAMESPACE_MISSING",
		Template: "pulsar/system does not exist: Ballast keeps its decisions and its lock there"}
	ReplicatedSpace = plan.Code{ID: "SYSTEM_NAMESPACE_REPLICATED",
		Template: "the topic is replicated from {cluster} to {clusters}, " +
			"which mixes the load data or ownership of several clusters"}
)

// tested are the lines of Pulsar that are tested with the load manager that brokers run.
func (c *checker) tested() []string {
	class := c.effective("loadManagerClassName")
	if strings.Contains(class, "Modular") || strings.Contains(class, "Simple") {
		return []string{"3.0", "4.0", "4.2", "5.0"}
	}
	return []string{"4.0", "4.2", "5.0"}
}

func (c *checker) brokers() {
	if c.Outside != "" {
		c.add(Brokers, Error, "", OutOfReach.Because(plan.S("error", c.Outside)),
			"Ballast cannot plan from this host until the brokers are reachable")
		return
	}
	if len(c.Brokers) == 0 {
		c.add(Brokers, Error, "", NoLeader.Because(), "check the URL and the brokers' metadata store")
		return
	}
	for _, id := range slices.Sorted(maps.Keys(c.Silent)) {
		advice := "check the broker: after a crash it stays registered until its metadata session expires"
		if strings.Contains(c.Silent[id], "no such host") {
			advice = "its host name does not resolve here: add it to ballastBrokerAddresses as " + id + "=HOST:PORT"
		}
		c.add(Brokers, Error, id, Silent.Because(plan.S("error", c.Silent[id])), advice)
	}
	snap := (&balance.Snapshot{Brokers: c.Brokers}).Index()
	for _, fault := range placement.Assess(snap, loadmodel.NewScale(snap)).Faults() {
		severity, advice := Warning, "check the broker's log and resources; it receives bundles only as a last resort"
		if code := fault.Why.Code; code == placement.FailsHealthCheck.ID {
			severity, advice = Error, "check the log and the connections to the bookies; drain a broker that stays unhealthy"
		} else if placement.IsOutage(code) {
			severity, advice = Error, "restore BookKeeper or the metadata store; do not restart or drain brokers meanwhile"
		}
		if c.Silent[fault.Broker] == "" && fault.Why.Code != placement.Unreachable.ID { // that is among Avoided
			c.add(Brokers, severity, fault.Broker, fault.Why, advice)
		}
	}
	for _, f := range c.Avoided {
		c.add(Brokers, Error, f.About, plan.Reason{Code: f.Code, Text: f.Text}, "ballast log --kind outcome shows the move")
	}
	if len(c.Brokers) < c.Lately {
		c.add(Brokers, Warning, "", Fewer.Because(plan.N("count", len(c.Brokers)), plan.N("lately", c.Lately)),
			"check the missing brokers; to scale in, use ballast drain --decommission")
	}
	c.fine(Brokers, "{count} brokers are registered and responding", plan.N("count", len(c.Brokers)))
}

// groups are the values that brokers give, with how many give each, ordered, as "a (2), b (1)".
func (c *checker) groups(of func(i int) string) (text string, distinct []string) {
	counts := map[string]int{}
	for i := range c.Brokers {
		if v := of(i); v != "" {
			counts[v]++
		}
	}
	distinct = slices.Sorted(maps.Keys(counts))
	var parts []string
	for _, v := range distinct {
		parts = append(parts, fmt.Sprintf("%s (%d)", v, counts[v]))
	}
	return strings.Join(parts, ", "), distinct
}

func (c *checker) versions() {
	text, versions := c.groups(func(i int) string { return c.Brokers[i].Version })
	if len(versions) > 1 {
		c.add(Versions, Warning, "", MixedVersions.Because(plan.S("versions", text)),
			"finish the upgrade; until then Ballast follows the leader broker's version")
	}
	tested := c.tested()
	for _, v := range versions {
		if !slices.ContainsFunc(tested, func(line string) bool { return strings.HasPrefix(v, line+".") || v == line }) {
			c.add(Versions, Warning, v, Untested.Because(plan.S("version", v), plan.S("tested", strings.Join(tested, ", "))),
				"start with a dry run in advise mode")
		}
	}
	if text, managers := c.groups(func(i int) string { return short(c.Brokers[i].LoadManager) }); len(managers) > 1 {
		c.add(Versions, Error, "", MixedManagers.Because(plan.S("managers", text)),
			"lookups fail while brokers run different load managers; configure the same one everywhere")
	}
	c.fine(Versions, "all brokers run Pulsar {version}", plan.S("version", cmp.Or(strings.Join(versions, ", "),
		c.Version)))
}

func short(class string) string { return class[strings.LastIndexByte(class, '.')+1:] }

// ownValues may differ from broker to broker without harm.
var ownValues = map[string]bool{"loadBalancerOverrideBrokerNicSpeedGbps": true, "loadBalancerOverrideBrokerNics": true}

func (c *checker) configuration() {
	for _, p := range c.Problems {
		severity := Warning
		if p.Severity == settings.Error {
			severity = Error
		}
		why := BadSetting.Because(plan.S("text", p.Text))
		why.Code = p.Code
		c.add(Configuration, severity, strings.Join(p.Keys, ", "), why, "")
	}
	for _, why := range c.Policies {
		advice := "fix the policy; until then its bundles are not moved"
		if why.Code == policy.ServedByNobody.ID {
			advice = "use patterns that match registered brokers (see ballast brokers)"
		}
		c.add(Configuration, Error, "policies", why, advice)
	}
	c.differences()
	c.listeners()
	c.leftovers()
	c.topicKinds()
	c.connections()
	c.surges()
	c.metrics()
	manager, err := strategies.Running(c.effective("loadManagerClassName"))
	if err == nil && advise.LosesCommits(c.effective("transactionCoordinatorEnabled"), manager == extensible.Name) {
		remedy := "list such namespaces in " + advise.ExclusionsKey + " for when Ballast is stopped"
		for _, config := range c.Configs {
			if !advise.CanExclude(config) {
				remedy = "set loadBalancerSheddingEnabled=false for when Ballast is stopped: only Modular can exclude " +
					"namespaces from shedding, from Pulsar " + advise.Exclusions.Releases()
			}
		}
		c.add(Configuration, Warning, "transactionCoordinatorEnabled", advise.CommitsCanBeLost.Because(),
			"migrate to Extensible; until then, let Ballast balance with ballastProtectTransactions on, and "+remedy)
	}
	c.fine(Configuration, "{count} settings are valid and consistent across brokers",
		plan.N("count", len(settings.Keys())))
}

// differences are keys that matter to load balancing and differ between brokers.
func (c *checker) differences() {
	for _, k := range settings.Keys() {
		if ownValues[k.Name] {
			continue
		}
		counts := map[string][]string{}
		for _, id := range slices.Sorted(maps.Keys(c.Configs)) {
			if v, ok := c.Configs[id][k.Name]; ok {
				counts[v] = append(counts[v], id)
			}
		}
		if len(counts) < 2 {
			continue
		}
		var parts []string
		for _, v := range slices.Sorted(maps.Keys(counts)) {
			parts = append(parts, v+" on "+strings.Join(counts[v], ", "))
		}
		c.add(Configuration, Warning, k.Name, ConfigDiffers.Because(plan.S("values", strings.Join(parts, "; "))),
			"use one value everywhere: behavior changes whenever another broker becomes leader")
	}
}

// connections are settings of Ballast's that name what is not there. They count only when they are needed, which may be
// late.
func (c *checker) connections() {
	ids := c.BrokerIDs()
	for _, id := range c.Addressed {
		if len(ids) > 0 && !slices.Contains(ids, id) {
			c.add(Configuration, Warning, "ballastBrokerAddresses", NoSuchBroker.Because(plan.S("broker", id),
				plan.S("registered", strings.Join(ids, ", "))),
				"use the registered broker id (host:webPort); ignore this if the broker is temporarily down")
		}
	}
}

// leftovers are dynamic settings that are dangerous, or were left behind.
func (c *checker) leftovers() {
	if v, ok := c.Dynamic["loadManagerClassName"]; ok {
		c.add(Configuration, Warning, "loadManagerClassName", ManagerDynamic.Because(plan.S("value", v)),
			"set it in broker.conf and delete the dynamic value; leaving Extensible at run time breaks lookups")
	}
	if v, ok := c.Dynamic["loadBalancerLoadSheddingStrategy"]; ok && len(c.Shedders) > 0 &&
		!slices.Contains(c.Shedders, v) {
		c.add(Configuration, Warning, "loadBalancerLoadSheddingStrategy", UnknownShedder.Because(plan.S("value", v)),
			"set a class that is on the brokers' classpath")
	}
	if c.Acting == 0 {
		for _, key := range []string{"loadBalancerSheddingEnabled", "loadBalancerEnabled"} {
			if c.effective(key) == "false" && c.Left == nil {
				c.add(Configuration, Warning, key, NobodyBalances.Because(plan.S("key", key)),
					"set it to true, or start ballast run --mode govern")
			}
		}
	}
	if v := c.effective("loadBalancerServiceUnitTableViewSyncer"); v != "" && v != "None" && v != "null" {
		c.add(Configuration, Warning, "loadBalancerServiceUnitTableViewSyncer", SyncerOn.Because(plan.S("value", v)),
			"finish migrating the ownership store, then set it to None")
	}
	if c.Dynamic["loadBalancerAutoBundleSplitEnabled"] == "false" {
		c.add(Configuration, Info, "loadBalancerAutoBundleSplitEnabled", SplittingOff.Because(),
			"delete the dynamic value to enable splitting again")
	}
}

// effective is a value that brokers run with, of the first one that tells it.
func (c *checker) effective(key string) string {
	for _, id := range slices.Sorted(maps.Keys(c.Configs)) {
		if v, ok := c.Configs[id][key]; ok {
			return v
		}
	}
	return ""
}

func (c *checker) takeOver() {
	for _, l := range c.Standing {
		c.add(TakeOver, Info, l.Broker, l.Why, "")
	}
	if c.Acting > 1 {
		c.add(TakeOver, Error, "", SeveralActing.Because(plan.N("count", c.Acting)), "stop all Ballast processes but one")
	}
	switch l := c.Left; {
	case l == nil:
		c.fine(TakeOver, "Ballast has left no cluster setting changed")
	case c.Acting == 0:
		c.add(TakeOver, Error, l.Instance, LeftTakeOver.Because(plan.S("instance", l.Instance),
			plan.S("at", time.UnixMilli(l.At).UTC().Format(time.RFC3339)), plan.S("keys", strings.Join(l.Keys, ", "))),
			"restore them with ballast release, or start ballast run --mode govern again")
	default:
		c.add(TakeOver, Info, l.Instance, ActingTakeOver.Because(plan.S("instance", l.Instance),
			plan.S("keys", strings.Join(l.Keys, ", "))), "")
		c.fine(TakeOver, "Ballast is balancing the cluster")
	}
}
