package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// defaultVersion is the version of Pulsar that a group runs on unless it names another.
const defaultVersion = "4.2.4"

// Packages with long tests, relative to the module.
var (
	onClusters = []string{"integration"}                            // they start their own clusters
	onACluster = []string{"internal/pulsar/admin", "topics/pulsar"} // they are given one
	onNothing  = []string{"internal/control/leader", "internal/sim/drive"}
)

// group is one run of `go test`. Its tests share clusters, because starting one takes longer than most tests.
type group struct {
	name     string
	version  string   // of Pulsar, or inMemory; "" = defaultVersion
	packages []string // nil = onClusters
	tests    string   // separated by white space: Name or Name/Subtest, without "Test"; "" = all
	pattern  string   // as for `go test -run`, instead of tests
	campaign bool     // its runs are those that package campaign asks for
}

// verify holds the safety tests at short lengths. Groups run one after another. A path that is the same on both load
// managers runs on one, and the tests of `make integration` are repeated only if they are about safety.
var verify = []group{
	{name: "In memory", version: inMemory, packages: onNothing, pattern: `^Test(ANewLeader|ADrainSurvivesALeaderChange)`},
	{name: "Admin client and log", packages: onACluster},
	{name: "Modular, balancing", tests: `AuditTellsLostFromUndelivered JavaClientReadsLoad LoopSplitsOnModular
		UnhealthyBrokerReceivesNothing AbsentClientsAreReported/Modular AnUnservedBundleReturns/Modular
		RollingRestart/Modular UpgradeAndRollBack/1.4.0/Modular`},
	{name: "Extensible, balancing", tests: `OnlyOneActs TakeOverIsUndone ViewIsWhatBrokersPublish
		FaultsWhileGoverning/isolation AdviseAndObserveChangeNothing LeadersAreKilledAndFrozen`},
	{name: "Extensible, as shipped", tests: `GarbageOnLoadTopics OperatorsReachTheLeader`},
	{name: "Applications", tests: `Applications/Modular/^scheduled$`},
	{name: "Relief", tests: `LimitedLinks/Modular-10G-Ballast/surge-140`},
	{name: "Starved broker", tests: `StarvedBrokerIsEvacuated/Modular-true-Ballast/lock`},
	{name: "Crashed broker", tests: `Crashes/^lock$`},
	{name: "Unreachable brokers", tests: `ScaleOutSparesClients/Modular RolloutStopsAtAnUnreachableBroker/Extensible`},
	{name: "Failing rollouts and moves", tests: `RolloutVerifiesEachRestart RolloutStopsAtAStuckTopic
		MovesAreChecked`},
	{name: "Commits", tests: `CommitsAreProtected/detected`},
	{name: "Stuck topics", tests: `StuckTopics/short`},
	// The simulation has the combinations of the Modular half, and "Starved broker" and "Outages" have its real faults.
	{name: "Fault schedule", tests: `FaultSchedule/Extensible`},
	{name: "Outages", tests: `Outages`},
	{name: "Kubernetes", tests: `KubernetesLifecycle/Extensible`},
	{name: "Clusters of their own", tests: `Access Credentials ReportTopicSurvivesAnUnload ManagerChange
		OwnershipInTheMetadataStore Decommission DashboardLoginOnASecuredCluster`},
	{name: "Pulsar 3.0", version: "3.0.7", tests: `Compatibility/Modular`},
	{name: "Pulsar 4.0", version: "4.0.7", tests: `Compatibility/Extensible MoveKeepsAColdDestinationResponsive`},
	{name: "Pulsar 5.0", version: "5.0.1", tests: `Pulsar5AsShipped Compatibility/Modular
		ScalableTopicLosesNothing/Modular ScalableTransactionsSurviveADrain`},
}

// measure holds the long and timed runs, and the rest.
var measure = []group{
	{name: "Campaign", tests: `Campaign`, campaign: true},
	{name: "Applications", tests: `Applications`},
	{name: "Limited links", tests: `LimitedLinks StarvedBrokerIsEvacuated ReliefInANearlyFullCluster`},
	{name: "Limited links, baselines",
		tests: `LimitedLinks/-(true|many)-(tuned|oracle)$ StarvedBrokerIsEvacuated/oracle`},
	{name: "Surges", tests: `SurgesAreRelieved QuietSurgesAreRelieved BurstsMoveNothing`},
	{name: "Pulsar 5.0", version: "5.0.1",
		tests: `SurgesAreRelieved/^Modular-NIC-60s-(Ballast|scaled)$ Compatibility/Extensible
		ScalableTopicLosesNothing/Extensible`},
	{name: "Scalable topics", version: "5.0.1", tests: `ScalableTopicsSurviveMaintenance HotSegmentIsDivided`},
	{name: "Scalable topics, baseline", version: "5.0.1", tests: `HotSegmentIsDivided/alone`},
	{name: "Pulsar 4.0", version: "4.0.7", tests: `MoveKeepsAColdDestinationResponsive`},
	{name: "CPU", tests: `WhatCostsCPU CPULimitedBrokerIsRelieved DrainPredictsCPU CPUSurgesBesidePulsar
		CPUSurgesBesideAnEarlierRelease UnbatchedProducersAreBalancedInOnePlan`},
	{name: "CPU recordings", tests: `RecordCPURuns`},
	{name: "Cost to brokers", tests: `CostOfFasterData CostOfProbing IdleClusterFootprint
		CostOfWatchingBesideTheLastRelease`},
	{name: "Imbalance", tests: `ProductionShape ProductionShapeUnderPulsar ShippedSettingsStopEarly
		ShippedSettingsNeverGetEven GovernMakesAHotClusterEven Compatibility FourBundlesAreSplitAndBalanced`},
	// These must reach balance within a time. On a busy host, brokers become slow enough for Ballast to avoid them.
	{name: "Reaching balance", tests: `GovernOnSimple StandbyDashboard KubernetesFailoverDuringScaleIn`},
	{name: "Predictions", tests: `ReplayPredictsARealRun WhatifBesideReality ImportAgreesWithDirectRecording
		ImportedReportPredictsBallast ImportedReportNamesASaturatedLink`},
	{name: "Many moves", tests: `ClientsSurviveManyMoves CommitsAreProtected UnloadProceduresLoseCommits
		NamespaceOfManyTransactionalBundles`},
	{name: "Transactions in maintenance", tests: `RolloutLosesNoCommit FallbackExcludesPinnedNamespaces`},
	{name: "Transfers", tests: `TransfersUnderBackPressure ReliefsUnderBackPressure HandedBackBundleIsReopened`},
	{name: "Moves in waves", tests: `WavesStrandNoConsumer`},
	{name: "Fault schedule", tests: `FaultSchedule`},
	{name: "Faults", tests: `FaultInjection FaultScheduleBesidePulsar`},
	{name: "Crashes", tests: `Crashes OrphansArePlacedByLoad ClientsSurviveManyCrashes
		ClientsSurviveMovesOffALiveBroker ClientsSurviveForcedReleases Witnesses ACutOffOwnerIsNotForced`},
	{name: "Crashes, Pulsar 4.0", version: "4.0.7", tests: `Crashes ClientsSurviveManyCrashes`},
	{name: "Crashes, Pulsar 5.0", version: "5.0.1", tests: `Crashes ClientsSurviveManyCrashes`},
	{name: "Restarts", tests: `RollingRestart KubernetesLifecycle KubernetesRolloutCommand KubernetesBatchedRollout
		RolloutBesideTheLastRelease`},
	{name: "Upgrade guide", tests: `PulsarsUpgradeGuide`},
	{name: "Long checks", tests: `OverloadDuringMaintenance GovernOnModular AnUnservedBundleReturns/Extensible
		MovesKeepTopicsAndNameReaders LaggingReaderSurvivesAMove FragileClientsSurviveMaintenance
		MoveEffects RecordIsCompleteAndReadOnly KubernetesChartAuthentication ManagerSwitch RestartOnModular`},
	{name: "Commands that only read", tests: `WrongAddressOfACluster DoctorSeesWhatIsWrong ClientsAreWatched
		ReportOfAnExtensibleBroker InspectingAModularCluster`},
	{name: "Other forms of tests in make verify", tests: `AbsentClientsAreReported/Extensible FaultsWhileGoverning
		DrainAndRestart ScaleOutSparesClients/Extensible RolloutStopsAtAnUnreachableBroker/Modular
		StrandedClientsAreRescued SilentConsumersAreReported
		UpgradeAndRollBack`},
	{name: "Incidents", tests: `IncidentsMatchWhatClientsSaw IncidentsOfLostBrokers`},
	{name: "Stuck topics", tests: `StuckTopics/^(Modular|Extensible)$ CostOfSweep CatchUpOfStuckTopics`},
	{name: "Look-alikes of stuck topics", tests: `LookAlikes`},
	{name: "Culprits", tests: `Culprits TopicsOfALargeCluster`},
	{name: "Crashes that are left to Pulsar", tests: `CrashSettings CrashSettingsOfExtensibleLeaders`},
	{name: "Fleet", tests: `Fleet`},
	{name: "Failover", tests: `FailoverTime LeadersAreKilledAndFrozen BlindLeaderRestoresPulsarsShedder Soak
		InstancesStartWhileTheirTopicsMove`},
	{name: "Load reports", tests: `ViewIsWhatBrokersPublish ViewOfRareReports Reporter ReporterWithBrokenReports
		MonitorBesideTheReference`},
	{name: "The harness and Pulsar alone", tests: `BundlesArePlaced TrafficSurvivesMoves BrokerLeavesAndReturns
		ClusterIsRestored`},
	{name: "Also in make integration, Modular", tests: `ModularDrainLeavesNoHints LookingAtAModularCluster
		MoveOnModular LiveCounters ZonesFromFailureDomains RecordedDecisionsVerify/Modular`},
	{name: "Also in make integration, Extensible", tests: `DoctorOnAHealthyCluster DrainByTheLeader OneOfTwoSpeaks
		LoadPlaysAWorkloadInItsOwnNamespaces PlaceUnownedBundles MoveUnloadSplit RecordedDecisionsVerify/Extensible
		KubernetesAPI KubernetesZones KubernetesGuide`},
	{name: "Thousands of seeds", version: inMemory, packages: onNothing, pattern: `^Test(LeadersComeAndGo|Invariants)`},
}

// run returns the group's argument for `go test -run`.
func (g group) run() string {
	if g.pattern != "" {
		return g.pattern
	}
	var patterns []string
	for _, test := range strings.Fields(g.tests) {
		name, subtest, partial := strings.Cut(test, "/")
		if name = "^Test" + name + "$"; partial {
			name += "/" + subtest
		}
		patterns = append(patterns, name)
	}
	return strings.Join(patterns, "|")
}

// selected returns the groups to run. Versions replace the default version, and a pattern replaces the suite's
// tests. matches reports whether a package has a test whose name matches.
func selected(suite []group, versions []string, pattern string,
	matches func(pkg string, name *regexp.Regexp) bool) ([]group, error) {
	if pattern != "" {
		var err error
		if suite, err = matching(pattern, matches); err != nil {
			return nil, err
		}
	}
	if len(versions) == 0 {
		return suite, nil
	}
	var groups []group
	for _, version := range versions {
		if !versionForm.MatchString(version) {
			return nil, fmt.Errorf("VERSION %q is not valid: use a version like 4.2.4, or %s", version, inMemory)
		}
		for _, g := range suite {
			if g.version == "" && version != inMemory || g.version == inMemory && version == inMemory {
				g.version = version
				groups = append(groups, g)
			}
		}
	}
	if len(groups) == 0 {
		return nil, fmt.Errorf("no selected test runs on VERSION %q: leave it out", strings.Join(versions, " "))
	}
	return groups, nil
}

// matching returns a group for each kind of package that has tests of the pattern.
func matching(pattern string, matches func(pkg string, name *regexp.Regexp) bool) ([]group, error) {
	name, err := regexp.Compile(subtests.ReplaceAllString(pattern, ""))
	if err != nil {
		return nil, fmt.Errorf("RUN %q is not a pattern as for `go test -run`: %w", pattern, err)
	}
	groups := slices.DeleteFunc([]group{
		{name: "In memory", version: inMemory, packages: onNothing, pattern: pattern},
		{name: "Clusters", packages: onClusters, pattern: pattern},
		{name: "Admin client and log", packages: onACluster, pattern: pattern},
	}, func(g group) bool {
		return !slices.ContainsFunc(g.packages, func(pkg string) bool { return matches(pkg, name) })
	})
	if len(groups) == 0 {
		return nil, fmt.Errorf("RUN %q matches no long test: integration/testreport/groups.go lists them", pattern)
	}
	return groups, nil
}

// subtests matches the parts of a pattern that select subtests.
var subtests = regexp.MustCompile(`/(\([^)]*\)|[^|])*`)
