package dashboard

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

func TestExplainShowsAttributedCPU(t *testing.T) {
	const bundle = "t/n/0x00000000_0xffffffff"
	hub := NewHub(About{Mode: engine.Advise})
	hub.log.add(engine.Record{Kind: engine.KindLeader, Leader: &engine.Leadership{},
		State: &engine.State{Model: &loadstate.History{Bundles: map[string]loadstate.BundleHistory{bundle: {CPU: 400}}}}})
	h := Handler(hub, Options{Engine: &leader{}})
	for what, want := range map[string]bool{bundle: true, "t/other/0x00000000_0xffffffff": false, "b:8080": false} {
		if _, text := ask(t, h, "GET", "/api/v1/explain?what="+what, "", nil); strings.Contains(text, "4.00 cores") != want {
			t.Errorf("%s: %s", what, text)
		}
	}
}
