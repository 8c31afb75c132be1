package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/topics/event"
)

// state is a Modular cluster as its admin REST shows it, for what users of the command line meet.
type state struct {
	Version   string // "" = 4.0.7
	Leader    map[string]string
	Runtime   map[string]string // beside what every broker has
	Isolation map[string]any
	Brokers   []node
}

// node is a broker of a state. Each of its bundles has 4 topics, 5 MB/s in and 5 MB/s out.
type node struct {
	ID         string
	Address    string  // webServiceUrl in its report; "" = http://ID
	CPU, Cores float64 // cores in use, and there
	Bundles    int
	Down       bool
	System     bool    // it has a bundle of pulsar/system, too
	FanOut     float64 // multiplies outbound traffic; 0 = 1
	NIC        float64 // kbit/s; 0 = 10 Gbit/s
}

// serve serves a state and returns the flags that reach it, those of the brokers' addresses last.
func (s *state) serve(t *testing.T) []string {
	t.Helper()
	var first string
	var addresses []string
	for i := range s.Brokers {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.answer(w, r, i) }))
		t.Cleanup(server.Close)
		if first == "" && !s.Brokers[i].Down {
			first = server.URL
		}
		addresses = append(addresses, s.Brokers[i].ID+"="+strings.TrimPrefix(server.URL, "http://"))
	}
	return []string{"-s", first, "--set", "ballastBrokerAddresses=" + strings.Join(addresses, ",")}
}

func (s *state) answer(w http.ResponseWriter, r *http.Request, i int) {
	if s.Brokers[i].Down {
		panic(http.ErrAbortHandler)
	}
	var ids []string
	for _, b := range s.Brokers {
		ids = append(ids, b.ID)
	}
	path, _ := url.PathUnescape(r.URL.EscapedPath())
	answers := map[string]any{
		"/admin/v2/brokers": ids, "/admin/v2/brokers/c": ids,
		"/admin/v2/brokers/version":                       cmpOr(s.Version, "4.0.7"),
		"/admin/v2/brokers/configuration/runtime":         s.runtime(),
		"/admin/v2/brokers/configuration/values":          map[string]string{},
		"/admin/v2/brokers/configuration":                 []string{"loadManagerClassName"},
		"/admin/v2/clusters":                              []string{"c"},
		"/admin/v2/broker-stats/load-report":              s.Brokers[i].report(s.names(i)),
		"/admin/v2/broker-stats/topics":                   map[string]any{},
		"/admin/v2/tenants":                               []string{"t"},
		"/admin/v2/namespaces/t":                          []string{"t/n"},
		"/admin/v2/namespaces/t/n/antiAffinity":           "",
		"/admin/v2/clusters/c/namespaceIsolationPolicies": s.Isolation,
		"/admin/v2/clusters/c/failureDomains":             map[string]any{},
		"/admin/v2/namespaces/t/n/bundles": map[string]any{"boundaries": s.boundaries(),
			"numBundles": len(s.boundaries()) - 1},
	}
	if s.Isolation == nil {
		answers["/admin/v2/clusters/c/namespaceIsolationPolicies"] = map[string]any{}
	}
	if s.Leader != nil {
		answers["/admin/v2/brokers/leaderBroker"] = s.Leader
	}
	for k := range s.Brokers {
		owned := map[string]any{}
		for _, name := range s.names(k) {
			owned[name] = map[string]any{"is_active": true}
		}
		answers["/admin/v2/brokers/c/"+s.Brokers[k].ID+"/ownedNamespaces"] = owned
	}
	body, ok := answers[strings.TrimSuffix(path, "/")]
	if !ok {
		w.WriteHeader(http.StatusNotFound)
		body = map[string]string{"reason": "not found"}
	}
	_, _ = w.Write(mustJSON(body))
}

func cmpOr(a, b string) string {
	if a != "" {
		return a
	}
	return b
}

func (s *state) runtime() map[string]string {
	out := map[string]string{"clusterName": "c",
		"loadManagerClassName":   "org.apache.pulsar.broker.loadbalance.impl.ModularLoadManagerImpl",
		"enablePersistentTopics": "true", "enableNonPersistentTopics": "true", "webServicePort": "Optional[8080]",
		"loadBalancerLoadSheddingStrategy":  "org.apache.pulsar.broker.loadbalance.impl.ThresholdShedder",
		"loadBalancerLoadPlacementStrategy": "org.apache.pulsar.broker.loadbalance.impl.LeastLongTermMessageRate"}
	for k, v := range s.Runtime {
		out[k] = v
	}
	return out
}

func (s *state) boundaries() (out []string) {
	n := 0
	for _, b := range s.Brokers {
		n += b.Bundles
	}
	for i := range n {
		out = append(out, fmt.Sprintf("0x%08x", i*(1<<20)))
	}
	return append(out, "0xffffffff")
}

// names are the bundles that a broker serves.
func (s *state) names(i int) (out []string) {
	from := 0
	for _, b := range s.Brokers[:i] {
		from += b.Bundles
	}
	bounds := s.boundaries()
	for k := range s.Brokers[i].Bundles {
		out = append(out, "t/n/"+bounds[from+k]+"_"+bounds[from+k+1])
	}
	if s.Brokers[i].System {
		out = append(out, "pulsar/system/0x00000000_0xffffffff")
	}
	return out
}

func (b *node) report(bundles []string) any {
	stats, out, nic := map[string]any{}, max(b.FanOut, 1), cmp.Or(b.NIC, 1e7)
	for _, name := range bundles {
		stats[name] = map[string]any{"msgRateIn": 5000, "msgRateOut": 5000 * out, "msgThroughputIn": 5e6,
			"msgThroughputOut": 5e6 * out, "topics": 4, "producerCount": 4, "consumerCount": 4}
	}
	all := float64(len(bundles))
	return map[string]any{"webServiceUrl": cmpOr(b.Address, "http://"+b.ID), "pulsarServiceUrl": "pulsar://x:6650",
		"persistentTopicsEnabled": true, "nonPersistentTopicsEnabled": true,
		"cpu":          map[string]float64{"usage": b.CPU * 100, "limit": b.Cores * 100},
		"memory":       map[string]float64{"usage": 900, "limit": 4096},
		"directMemory": map[string]float64{"usage": 200, "limit": 4096},
		"bandwidthIn":  map[string]float64{"usage": 40_000 * all, "limit": nic},
		"bandwidthOut": map[string]float64{"usage": 40_000 * all * out, "limit": nic}, "msgThroughputIn": 5e6 * all,
		"msgThroughputOut": 5e6 * all * out, "msgRateIn": 5000 * all, "msgRateOut": 5000 * all * out,
		"lastUpdate": time.Now().UnixMilli(), "lastStats": stats, "numTopics": 4 * len(bundles), "numBundles": len(bundles),
		"bundles":              bundles,
		"brokerVersionString":  "4.0.7",
		"loadManagerClassName": "org.apache.pulsar.broker.loadbalance.impl.ModularLoadManagerImpl",
		"loadReportType":       "LocalBrokerData"}
}

// shed sets the strategy, which is not left to Ballast's default where a test counts its moves.
const shed = "loadBalancerLoadSheddingStrategy="

// three is a cluster with one hot broker: 80, 32 and 16%.
func three() *state {
	return &state{Leader: map[string]string{"serviceUrl": "http://b1:8080", "brokerId": "b1:8080"}, Brokers: []node{
		{ID: "b1:8080", CPU: 6.4, Cores: 8, Bundles: 10}, {ID: "b2:8080", CPU: 2.56, Cores: 8, Bundles: 4},
		{ID: "b3:8080", CPU: 1.28, Cores: 8, Bundles: 2}}}
}

// says runs a command on a state and wants its exit code and texts in what it prints on either output.
func (s *state) says(t *testing.T, args []string, code int, texts ...string) string {
	t.Helper()
	stdout, stderr, got := ballast(t, nil, slices.Concat(args, s.serve(t))...)
	all := stdout + stderr
	if got != code {
		t.Errorf("%v: exit code %d, want %d:\n%s", args, got, code, all)
	}
	flat := strings.Join(strings.Fields(all), " ")
	for _, text := range texts {
		if !strings.Contains(flat, text) {
			t.Errorf("%v: %q is not in\n%s", args, text, all)
		}
	}
	return all
}

func TestPlanAtAGlance(t *testing.T) {
	s := three()
	text := s.says(t, []string{"plan", "--set", shed + "ThresholdShedder"}, exitPlanned,
		"4 bundles would move (16 topics, 40 MB/s). Utilization of 3 brokers: highest 80%, mean 43%.",
		"b1 80% ############ 48%", "sheds 4 bundles", "b1 -> b3: 4 bundles", "Full broker IDs end in :8080",
		"Unmoved 12 bundles")
	if strings.Contains(text, "level=INFO") || strings.Contains(text, "1 brokers") {
		t.Errorf("it is noisy:\n%s", text)
	}
}

// TestPlanOfManyBrokers: a hundred brokers fit on a screen.
func TestPlanOfManyBrokers(t *testing.T) {
	cy := &engine.Cycle{Snapshot: &balance.Snapshot{Settings: settings.Defaults()},
		Plan: plan.Plan{Strategy: "ThresholdShedder"}}
	id := func(i int) string {
		return fmt.Sprintf("pulsar-broker-%d.pulsar-broker.pulsar.svc.cluster.local:8080", i)
	}
	var ids []string
	for i := range 100 {
		ids = append(ids, id(i))
		d := event.BrokerLoadData{CPU: event.ResourceUsage{Usage: 200, Limit: 800}, MsgThroughputIn: 200e6 / 3.5,
			WeightedMaxEMA: 0.25}
		if i < 3 {
			d.CPU.Usage, d.MsgThroughputIn, d.WeightedMaxEMA = 700, 200e6, 0.875
		}
		cy.Snapshot.Brokers = append(cy.Snapshot.Brokers, balance.Broker{ID: id(i), Load: &d})
	}
	for i := range 45 {
		name := fmt.Sprintf("t/n/0x%08x_0x%08x", i, i+1)
		cy.Snapshot.Bundles = append(cy.Snapshot.Bundles, balance.Bundle{Name: name, Owner: id(i % 3), Known: true,
			Stats: event.NamespaceBundleStats{MsgThroughputIn: 7e6}})
		cy.Plan.Decisions = append(cy.Plan.Decisions, plan.Decision{Action: plan.Transfer, Bundle: name,
			Source: id(i % 3), Destination: id(10 + i), Throughput: 7e6, Topics: 4,
			Why: plan.Code{ID: "X", Template: "{needed} bytes/s have to leave"}.Because(plan.N("needed", 104_999_999))})
	}
	for i, b := range cy.Snapshot.Brokers { // one more bundle carries the rest of each broker's traffic
		cy.Snapshot.Bundles = append(cy.Snapshot.Bundles, balance.Bundle{Name: fmt.Sprintf("t/n%d/0x00000000_0xffffffff", i),
			Owner: b.ID, Known: true, Stats: event.NamespaceBundleStats{MsgThroughputIn: min(b.Load.MsgThroughputIn, 95e6)}})
	}
	cy.Snapshot.Index()
	cy.Verdict.Run = cy.Plan.Decisions
	var out strings.Builder
	paper := terminal.NewPaper(&out, terminal.Width, false)
	paper.Brokers(ids)
	p := status.LoadOf(cy).Plan()
	p.Advice = nil
	terminal.Plan(paper, p, 1)
	if err := paper.End(); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	for _, line := range lines {
		if len(line) > 100 {
			t.Errorf("%d columns: %s", len(line), line)
		}
	}
	flat := strings.Join(strings.Fields(out.String()), " ")
	for _, text := range []string{"45 bundles would move (180 topics, 315 MB/s). Utilization of 100 brokers: highest " +
		"88%, mean 27%.",
		"pulsar-broker-0 88% ############# 42% ###### sheds 15 bundles", "93 others", "to other brokers: 41 bundles",
		"105 MB/s have to leave", "end in .pulsar-broker.pulsar.svc.cluster.local:8080"} {
		if !strings.Contains(flat, text) {
			t.Errorf("%q is missing", text)
		}
	}
	if len(lines) > 25 || t.Failed() {
		t.Errorf("%d lines:\n%s", len(lines), out.String())
	}
}

// TestPlanAssumesThatTheStateLasts: AvgShedder, the default of Pulsar 5, acts after several hits.
func TestPlanAssumesThatTheStateLasts(t *testing.T) {
	s := three()
	s.Version = "5.0.1"
	s.says(t, []string{"plan", "--set", shed + "AvgShedder", "--set", "loadBalancerLoadPlacementStrategy=AvgShedder"},
		exitPlanned, "b1 -> b3", "Assumed that this load persists: the strategy acts after 2 cycles")
}

func TestWhatifPlansForTheProjectedCluster(t *testing.T) {
	project := func(args ...string) (out struct {
		After []struct{ Broker string }
		Plan  struct {
			Decisions []struct{ Source, Destination string }
			Outcome   struct{ Text string }
		}
	}) {
		t.Helper()
		stdout, stderr, _ := ballast(t, nil,
			slices.Concat([]string{"whatif", "-o", "json", "--set", shed + "ThresholdShedder"}, args, three().serve(t))...)
		if err := json.Unmarshal([]byte(stdout), &out); err != nil {
			t.Fatalf("%v: %s%s", err, stdout, stderr)
		}
		return out
	}
	if p := project("--add", "1"); len(p.Plan.Decisions) != 5 || p.Plan.Decisions[0].Destination != "new-1:8080" {
		t.Errorf("with an idle broker more: %+v", p.Plan)
	}
	if p := project("--traffic", "x0.1"); len(p.Plan.Decisions) != 0 {
		t.Errorf("with hardly any traffic: %+v", p.Plan)
	}
	dead := three()
	dead.Brokers[1].Down = true
	dead.says(t, []string{"whatif"}, exitOK, "b2 ? ? ? not reporting", "mean utilization is 48%")
	dead.says(t, []string{"whatif", "--lose", "b1:8080"}, exitOK,
		"b1 80% -> 0% 100 MB/s -> 0 B/s 10 -> 0 lost", "b2 ? ?")
}

// TestDrainKnowsCapacity: the same work is more for a small broker, and a drain that overloads the others says so.
func TestDrainKnowsCapacity(t *testing.T) {
	s := &state{Leader: map[string]string{"brokerId": "b1:8080", "serviceUrl": "http://b1:8080"}, Brokers: []node{
		{ID: "b1:8080", CPU: 6.4, Cores: 16, Bundles: 8}, {ID: "b2:8080", CPU: 6.4, Cores: 32, Bundles: 8},
		{ID: "b3:8080", CPU: 3, Cores: 4, Bundles: 3}}}
	text := s.says(t, []string{"drain", "b1:8080"}, exitPlanned, "8 bundles would leave b1", "b2 20% ### 40% ######")
	if strings.Contains(text, "DRAIN_OVERLOADS") || strings.Contains(text, "b3:8080  ") {
		t.Errorf("the small broker gets some:\n%s", text)
	}
	s.Brokers[1].CPU = 27
	s.says(t, []string{"drain", "b1:8080", "--accept", "overload"}, exitPlanned, "DRAIN_OVERLOADS b2:8080 would be at",
		"the limit is 85%")
}

// TestSystemNamespaceMoves: on Modular clusters pulsar/system holds no ownership log, and
// its bundles leave a broker that is drained.
func TestSystemNamespaceMoves(t *testing.T) {
	s := three()
	s.Brokers[0].System = true
	s.says(t, []string{"drain", "b1:8080"}, exitPlanned, "11 bundles would leave b1",
		"pulsar/system/0x00000000_0xffffffff b1 b")
}

func TestLeaderByItsAddress(t *testing.T) {
	s := three()
	s.Leader = map[string]string{"serviceUrl": "http://10.20.0.2:8080/"}
	s.Brokers[1].Address = "http://10.20.0.2:8080"
	s.says(t, []string{"brokers"}, exitOK, "b2 32% CPU", "s ago leader")
}

// TestPoliciesAtFault: what is wrong with a policy is told at first sight,
// whether it names nobody or cannot be evaluated.
func TestPoliciesAtFault(t *testing.T) {
	for _, c := range []struct {
		name, namespaces, primary, limit string
		code                             int
		want                             []string
	}{
		{"port", "pay/.*", "b1:8080", "1", exitPlanned,
			[]string{"isolation policy p allows none of 3 registered brokers (b1:8080): pay/.* cannot be served",
				"leave the port out"}},
		{"wildcard", "pay/.*", "b*", "1", exitPlanned,
			[]string{"every lookup of their topics fails; a pattern is a regular expression for the whole host"}},
		{"pattern", "t/.*", "b[1", "1", exitOK, []string{`isolation policy p cannot be evaluated: pattern "b[1"`}},
		{"limit", "pay/.*", "b1", "x", exitError, []string{"the policies of all namespaces are not known",
			`isolation policy p: min_limit is "x", want a number`}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := three()
			s.Isolation = map[string]any{"p": map[string]any{"namespaces": []string{c.namespaces},
				"primary": []string{c.primary}, "secondary": []string{},
				"auto_failover_policy": map[string]any{"policy_type": "min_available",
					"parameters": map[string]string{"min_limit": c.limit, "usage_threshold": "100"}}}}
			s.says(t, []string{"plan"}, c.code, append(c.want, "Error ")...)
			s.says(t, []string{"doctor"}, exitError, c.want...)
		})
	}
}

// TestOutsideTheBrokersNetwork: the cluster's own address answers, those of the brokers are not known here.
func TestOutsideTheBrokersNetwork(t *testing.T) {
	s := three()
	for i := range s.Brokers {
		s.Brokers[i].ID = fmt.Sprintf("b%d.invalid:8080", i+1)
	}
	at := s.serve(t)[:2]
	fails(t, nil, append([]string{"plan"}, at...), "run ballast inside the brokers' network", "ballastBrokerAddresses",
		"b1.invalid:8080=HOST:PORT")
	stdout, _, code := ballast(t, nil, append([]string{"doctor"}, at...)...)
	if code != exitError || !strings.Contains(stdout, "BROKERS_OUT_OF_REACH") {
		t.Errorf("exit code %d:\n%s", code, stdout)
	}
}

func TestStandalone(t *testing.T) {
	s := &state{Runtime: map[string]string{"loadManagerClassName": "org.apache.pulsar.broker.loadbalance.NoopLoadManager"},
		Brokers: []node{{ID: "localhost:8080"}}}
	for _, command := range []string{"plan", "brokers", "doctor", "manager show", "whatif"} {
		s.says(t, strings.Fields(command), exitOK, "this is Pulsar standalone: one broker, nothing to balance")
	}
	s.says(t, []string{"run"}, exitError, "this is Pulsar standalone")
}

// TestConfigShowsWhatTheClusterSays: Ballast plans although the cluster does not shed by
// itself, and config tells the cluster's value.
func TestConfigShowsWhatTheClusterSays(t *testing.T) {
	s := three()
	s.Runtime = map[string]string{"loadBalancerSheddingEnabled": "false"}
	s.says(t, []string{"config", "--changed"}, exitOK, "loadBalancerSheddingEnabled cluster false")
}

// TestSeveralAddresses: each may have the scheme; the next is tried when one does not answer.
func TestSeveralAddresses(t *testing.T) {
	at := three().serve(t)
	at[1] = "http://127.0.0.1:1," + at[1]
	stdout, stderr, code := ballast(t, nil,
		slices.Concat([]string{"plan", "--service-url", "pulsar://127.0.0.1:2,pulsar://127.0.0.1:3"}, at)...)
	if code != exitPlanned {
		t.Errorf("exit code %d: %s%s", code, stdout, stderr)
	}
}

func TestArgumentsAreNamed(t *testing.T) {
	for command, want := range map[string]string{
		"drain": "name a broker, by its short name or host:webPort (usage: ballast drain BROKER)", "move": "name a bundle",
		"explain":        "name a bundle",
		"run --mode foo": `--mode: ballastMode is "foo"`,
	} {
		fails(t, nil, strings.Fields(command), want)
	}
	if stdout, _, code := ballast(t, nil, "--version"); code != exitOK || !strings.HasPrefix(stdout, "ballast version") {
		t.Errorf("exit code %d: %s", code, stdout)
	}
	if stdout, _, _ := ballast(t, nil, "config", "--offline", "--changed"); !strings.Contains(stdout,
		"Every setting has its default") {
		t.Error(stdout)
	}
}
