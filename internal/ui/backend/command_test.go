package backend

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
)

// frozenView is a view on which nothing may be decided.
type frozenView struct{ source.View }

func (frozenView) Look(context.Context, time.Time) (*cluster.Look, error) {
	return &cluster.Look{Snapshot: (&balance.Snapshot{Settings: settings.Defaults()}).Index(),
		Frozen: []plan.Reason{source.LostEvents.Because()}}, nil
}

// An order that was never sent is no success.
func TestAnOrderThatIsNotSent(t *testing.T) {
	s := operate.On(&connect.Cluster{Logger: slog.New(slog.DiscardHandler)})
	e := New(s, frozenView{}, dashboard.NewHub(dashboard.About{}), "")
	look, _ := e.views.Look(t.Context(), time.Time{})
	e.hub.Ended(&engine.Cycle{Snapshot: look.Snapshot, Frozen: look.Frozen})
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	a, err := e.order(ctx,
		dashboard.Command{What: engine.CommandMove, Bundle: "t/n/0x00000000_0xffffffff", To: "a:1"}, "anna")
	if err == nil || !strings.Contains(err.Error(), "nothing was changed") {
		t.Errorf("%+v, %v", a, err)
	}
}
