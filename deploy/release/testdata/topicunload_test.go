package leader_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
)

// rollback.sh adds this test to a release that cannot unload a single topic, with the record of writeunload.go. If the
// release inherits that unload, it must not unload the whole bundle.
func TestTopicUnloadIsSkipped(t *testing.T) {
	stored, err := os.ReadFile("testdata/topicunload.json")
	if err != nil {
		t.Fatal(err)
	}
	w := process(t, simtest.Small(t, nil), "look", engine.Advise, script{}, false)
	look, err := w.views.Look(t.Context(), w.Now())
	if err != nil {
		t.Fatal(err)
	}
	bundle := w.bundles(t)[0]
	runs := func(record string) bool {
		payload := []byte(strings.NewReplacer("BUNDLE", bundle, "OWNER", w.owner(t, bundle)).Replace(record))
		r, err := engine.DecodeRecord(payload)
		replay := engine.NewReplay(guard.Limits{})
		replay.Apply(r.Key(), payload)
		inherited := append(replay.State.Queue, replay.State.Begun...)
		if err != nil || len(inherited) != 1 {
			t.Fatalf("it inherits %+v; error %v", inherited, err)
		}
		return len(replay.State.CheckManual(look.Snapshot, []plan.Decision{inherited[0].Decision}).Run) > 0
	}
	if runs(string(stored)) {
		t.Errorf("it would unload %s", bundle)
	}
	if !runs(regexp.MustCompile(`"[^"]*OWNER"`).ReplaceAllString(string(stored), `"OWNER"`)) {
		t.Error("it skips an ordinary unload too, so this test proves nothing")
	}
}
