package admin_test

import (
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
)

const (
	scalablePath = "/admin/v2/scalable/t/a/clicks"
	scalable     = "topic://t/a/clicks"
	sealedParent = "segment://t/a/clicks/0000-ffff-0"
	lowerChild   = "segment://t/a/clicks/0000-7fff-1"
	upperChild   = "segment://t/a/clicks/8000-ffff-2"
)

// pulsar5 answers with responses of Pulsar 5.0.1 about a topic that has been split once. Its parent and its lower child
// have a stream, a queue and a lagging checkpoint consumer. The upper child's statistics are not found.
func pulsar5(t *testing.T) (*fake.Server, *admin.Client) {
	f := broker(t)
	for path, name := range map[string]string{"": "layout", "/stats": "stats", "/segments/0/stats": "sealed",
		"/segments/1/stats": "lagging"} {
		body, err := os.ReadFile("testdata/scalable/" + name + ".json")
		if err != nil {
			t.Fatal(err)
		}
		f.On("GET "+scalablePath+path, fake.Text(http.StatusOK, string(body)))
	}
	for path, body := range map[string]string{
		"brokers/configuration/runtime":            `{"clusterName":"local","scalableTopicsEnabled":"true"}`,
		"scalable/t/a":                             `["` + scalable + `"]`,
		"persistent/t/a":                           `[]`,
		"non-persistent/t/a/0x00000000_0xffffffff": `[]`,
		"namespaces/t/a":                           `{}`,
		"namespaces/t/a/bundles":                   `{"boundaries":["0x00000000","0x00000001","0xffffffff"]}`,
	} {
		f.On("GET /admin/v2/"+path, fake.Text(http.StatusOK, body))
	}
	f.On("GET "+scalablePath+"/segments/2/stats", fake.Reason(http.StatusNotFound, "Segment topic not found"))
	f.On("GET /admin/v2/scalable/t/a/other", fake.Reason(http.StatusNotFound, "Scalable topic not found"))
	c := newClient(t, webclient.Options{}, f.URL)
	if _, err := c.RuntimeConfig(t.Context()); err != nil {
		t.Fatal(err)
	}
	return f, c
}

// No list of topics has segments, and a broker's statistics lack those that it has loaded in the last minute.
func TestSearchFindsCheckpointConsumersOfUnlistedSegments(t *testing.T) {
	f, c := pulsar5(t)
	found, err := c.Fragility(t.Context(), admin.Search{Broker: f.ID(), Bundle: "t/a/0x00000000_0xffffffff",
		Unlisted: true})
	want := map[string][]string{sealedParent: {"reader-625c0abcda"}, lowerChild: {"reader-76e79b7dfc"}}
	if diff := cmp.Diff(want, found.Readers); err != nil || diff != "" || len(found.Costs) > 0 {
		t.Errorf("%v, costs %v, readers: %s", err, found.Costs, diff)
	}
	f.On("GET "+scalablePath, fake.Reason(http.StatusForbidden, "forbidden"))
	if _, err := c.Fragility(t.Context(), admin.Search{Broker: f.ID(), Bundle: "t/a/0x00000000_0xffffffff",
		Unlisted: true}); err == nil {
		t.Error("a search that cannot list the segments is complete")
	}
}

func TestSegmentStatisticsServeEveryReader(t *testing.T) {
	f, c := pulsar5(t)
	ctx := t.Context()
	counters, err := c.TopicCounters(ctx, f.ID(), lowerChild)
	if err != nil || counters.Totals[0] != 629260 || counters.Segment.PerByte[1] != 3 || counters.Producers != 1 {
		t.Errorf("counters: %+v, %v", counters, err)
	}
	flow, err := c.TopicFlow(ctx, f.ID(), lowerChild)
	if err != nil || flow.Received != 629.26 || flow.Subscriptions["reader-76e79b7dfc"].Backlog != 483.232 {
		t.Errorf("flow: %+v, %v", flow, err)
	}
	parties, err := c.TopicParties(ctx, f.ID(), lowerChild)
	if err != nil || parties.Producers[0].Name != "local-1-0" || parties.Producers[0].Bytes != 12747.365 ||
		slices.ContainsFunc(parties.Subscriptions, func(s cluster.TopicSubscription) bool {
			return s.Bytes == 0 || s.Consumers[0].Bytes == 0
		}) {
		t.Errorf("parties: %+v, %v", parties, err)
	}
	progress, err := c.ReaderProgress(ctx, sealedParent, []string{"reader-625c0abcda", "reader-absent"})
	want := admin.ReaderProgress{Size: 813858, Owner: "127.0.0.1:18082", Sealed: true,
		Passed: map[string]stuck.Position{"reader-625c0abcda": {Entry: 813858 - 671700}}}
	if diff := cmp.Diff(want, progress); err != nil || diff != "" {
		t.Errorf("progress: %v %s", err, diff)
	}
	for _, segment := range []string{lowerChild, sealedParent} {
		r, err := c.ReadTopic(ctx, f.ID(), segment)
		if err != nil || !r.Partial || (&stuck.Case{Suspect: stuck.Suspect{LostProducers: true}}).Add(r) {
			t.Errorf("%s has the symptom of a stuck topic: %+v, %v", segment, r, err)
		}
	}
}

func TestSealedSegmentExpectsNoClients(t *testing.T) {
	_, c := pulsar5(t)
	if got, err := c.Clients(t.Context(), "", sealedParent); got != nil || err != nil {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestScalableNamesAreCheckedAgainstTheLayout(t *testing.T) {
	_, c := pulsar5(t)
	for typed, want := range map[string]string{"t/a/clicks": scalable, "t/a/other": "persistent://t/a/other",
		"persistent://t/a/clicks": "persistent://t/a/clicks", "t/a": ""} {
		if got, err := c.TopicNamed(t.Context(), typed); got != want || err != nil {
			t.Errorf("%s stands for %q, %v; want %q", typed, got, err, want)
		}
	}
	for name, want := range map[string]string{
		scalable:                           "has 2 segments: name one of " + lowerChild + ", " + upperChild,
		"segment://t/a/clicks/0000-7fff-9": "does not exist: name one of " + lowerChild,
		"segment://t/a/clicks":             "is not a segment",
		"topic://t/a/other":                "does not exist",
	} {
		if _, err := c.SegmentNamed(t.Context(), name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
	if got, err := c.BundleOf(t.Context(), lowerChild); got != "t/a/0x00000001_0xffffffff" {
		t.Errorf("the bundle is %q, %v", got, err)
	}
	if n, err := c.Partitions(t.Context(), scalable); n != 2 {
		t.Errorf("it has %d parts, %v", n, err)
	}
}

// The statistics of the whole topic would elect a controller, which lets Pulsar split and merge it.
func TestOnlyQueuesNeedRegistration(t *testing.T) {
	f, c := pulsar5(t)
	f.On("GET "+scalablePath+"/stats", fake.Reason(http.StatusForbidden, "this elects a controller"))
	got, err := c.MaybeUnregistered(t.Context(), scalable)
	if diff := cmp.Diff(map[string]bool{"queue": true}, got); err != nil || diff != "" {
		t.Errorf("%v: %s", err, diff)
	}
}

func TestSplitSucceedsIfItsHalvesExist(t *testing.T) {
	f, c := pulsar5(t)
	for _, id := range []string{"0", "1"} {
		f.On("POST "+scalablePath+"/split/"+id, fake.Reason(http.StatusPreconditionFailed, "not active"))
	}
	if done, failed := c.SplitSegment(t.Context(), sealedParent), c.SplitSegment(t.Context(), lowerChild); done != nil ||
		failed == nil {
		t.Errorf("a segment with halves: %v; one without: %v", done, failed)
	}
}

func TestSplitIsCheckedAgainstTheTopic(t *testing.T) {
	_, c := pulsar5(t)
	if _, err := c.HalvesOf(t.Context(), sealedParent); err == nil || !strings.Contains(err.Error(), "is sealed") {
		t.Errorf("a sealed segment: %v", err)
	}
	s, err := c.Scaling(t.Context(), scalable)
	if got := s.Unsettled(0); err != nil || !slices.Equal(got, []string{"reader-625c0abcda", "stream"}) {
		t.Errorf("the subscriptions that need retention are %q, %v", got, err)
	}
	if err := s.Obstacle(false); err != nil {
		t.Errorf("with a consumer of each kind: %v", err)
	}
	for _, kind := range []string{"STREAM", "QUEUE"} { // a stream that has crashed, and one that has just closed
		s.Subscriptions["gone"] = admin.ScalableSubscription{Type: kind, Segments: map[int64]struct{}{0: {}}}
		if !slices.Contains(s.Unsettled(0), "gone") || !slices.Contains(s.On(0), "gone") ||
			slices.Contains(s.On(1), "gone") {
			t.Errorf("a %s without consumers is not retained and registered for its segment alone", kind)
		}
	}
	for _, kind := range []string{"LATER", "STREAM"} { // an unknown type, and a group of checkpoint consumers
		s.Subscriptions["later"] = admin.ScalableSubscription{Type: kind}
		if s.Obstacle(false) == nil || s.Obstacle(true) != nil {
			t.Errorf("with an untested %s: %v, and for an operator %v", kind, s.Obstacle(false), s.Obstacle(true))
		}
	}
	delete(s.Subscriptions, "later")
	s.AutoScale.Policy.Enabled = false
	if s.Obstacle(false) == nil || s.Obstacle(true) != nil {
		t.Errorf("with scaling disabled: %v, and for an operator %v", s.Obstacle(false), s.Obstacle(true))
	}
	s.Subscriptions["stream"].Consumers[0].Connected = false
	if err := s.Obstacle(true); err == nil || !strings.Contains(err.Error(), "just left") {
		t.Errorf("a stream that has just left: %v", err)
	}
	s.AutoScale.Policy.MaxSegments = 2
	if err := s.Obstacle(true); err == nil || !strings.Contains(err.Error(), "maxSegments") {
		t.Errorf("at the limit: %v", err)
	}
	silent := s.Layout.Segments[1]
	silent.OwnerBroker = ""
	s.Layout.Segments[1] = silent
	if err := s.Obstacle(true); err == nil || !strings.Contains(err.Error(), "subscriptions are unknown") {
		t.Errorf("without a segment's statistics: %v", err)
	}
}

func TestSuccessorsAreReadFromTheLayout(t *testing.T) {
	_, c := pulsar5(t)
	for segment, want := range map[string][]string{sealedParent: {lowerChild, upperChild}, lowerChild: nil} {
		if got, err := c.Successors(t.Context(), segment); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s is succeeded by %q, %v", segment, got, err)
		}
	}
}

func TestMergeThresholdKeepsTheOperatorsFields(t *testing.T) {
	f, c := pulsar5(t)
	f.On("GET "+scalablePath, fake.Text(http.StatusOK, `{"autoScalePolicy":{"maxSegments":8,"later":[1]}}`))
	f.On("POST "+scalablePath+"/autoScalePolicy", fake.Text(http.StatusNoContent, ""))
	err := c.SetMergeThreshold(t.Context(), scalable, new(int64(500)))
	const want = "POST " + scalablePath + `/autoScalePolicy {"later":[1],"maxSegments":8,"mergeBytesRateInThreshold":500}`
	if err != nil || !slices.Contains(f.Requests(), want) {
		t.Errorf("sent %q, %v; want %s", f.Requests(), err, want)
	}
}
