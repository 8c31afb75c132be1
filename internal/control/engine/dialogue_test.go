package engine_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
)

// dialogue is an engine, what the strategy wants, and the log that it writes. Bundles
// are called 1, 2 and 3, brokers a, b and c.
type dialogue struct {
	now    time.Time
	shop   *shop
	wants  []plan.Decision // of the strategy
	engine *engine.Engine
	log    []engine.Record
	begun  map[string]engine.Move // by the number of the bundle
	epoch  int64
	review bool
	width  int
}

// wishes is a strategy that wants what a dialogue says.
type wishes struct {
	script
	next *[]plan.Decision
}

func (w wishes) Shed(snap *balance.Snapshot, state balance.State, rnd balance.Rand, trace *plan.Trace) (plan.Plan,
	balance.State) {
	p, next := w.script.Shed(snap, state, rnd, trace)
	p.Decisions = *w.next
	return p, next
}

// TestDialogues tells an engine what happens, and shows what it wants done. Commands:
//
//	leads [review] [width=N]   a process is elected; what an earlier one wrote is what it goes on with
//	looked                     the cluster was looked at; the input is what the strategy wants then, as "1 a>b" a line
//	ended bundle=1 [failed|unknown]
//	asked pause|resume|drain=a|undrain=a|approve=ID|move=1    to b
//	wait 10s                   time passes
func TestDialogues(t *testing.T) {
	datadriven.Walk(t, "testdata/dialogues", func(t *testing.T, path string) {
		d := &dialogue{now: t0, shop: &shop{owner: map[string]string{}, load: map[string]float64{}},
			begun: map[string]engine.Move{}}
		for _, name := range names {
			d.shop.owner[name], d.shop.load[name] = a, 10
		}
		datadriven.RunTest(t, path, func(t *testing.T, td *datadriven.TestData) string { return d.run(t, td) })
	})
}

func (d *dialogue) run(t *testing.T, td *datadriven.TestData) string {
	switch td.Cmd {
	case "leads":
		return d.leads(td)
	case "looked":
		var ds []plan.Decision
		for line := range strings.SplitSeq(strings.TrimSpace(td.Input), "\n") {
			var n int
			var from, to string
			if _, err := fmt.Sscanf(strings.ReplaceAll(line, ">", " "), "%d %s %s", &n, &from, &to); err == nil {
				ds = append(ds, transfer(names[n-1], from+":8080", to+":8080"))
			}
		}
		look, err := d.shop.Look(t.Context(), d.now)
		if err != nil {
			t.Fatal(err)
		}
		d.wants = ds
		x := engine.Looked{Began: d.now, Look: look, Owned: map[string]engine.Told{}}
		for _, id := range []string{a, b, c} {
			told := engine.Told{}
			for name, owner := range d.shop.owner {
				if owner == id {
					told.Bundles = append(told.Bundles, name)
				}
			}
			x.Owned[id] = told
		}
		return d.step(x)
	case "ended":
		var bundle string
		td.ScanArgs(t, "bundle", &bundle)
		m := d.begun[bundle]
		out := engine.Outcome{Decision: m.Decision, Result: engine.Done, Owner: m.Decision.Destination, Millis: 200,
			Attempts: 1, Inherited: !m.Until.IsZero()}
		switch {
		case td.HasArg("failed"):
			out.Result, out.Owner, out.Why = engine.Failed, m.Decision.Source, "500"
		case td.HasArg("unknown"):
			out.Result, out.Owner = engine.Unknown, m.Decision.Source
		default:
			d.shop.owner[m.Decision.Bundle] = m.Decision.Destination
		}
		return d.step(engine.Ended{Key: m.Key, Outcome: out})
	case "asked":
		return d.step(d.asks(t, td.CmdArgs[0]))
	case "wait":
		wait, err := time.ParseDuration(td.CmdArgs[0].Key)
		if err != nil {
			td.Fatalf(t, "%v", err)
		}
		d.now = d.now.Add(wait)
		return d.step(engine.Tick{})
	}
	td.Fatalf(t, "no such command")
	return ""
}

func (d *dialogue) leads(td *datadriven.TestData) string {
	d.review = d.review || td.HasArg("review")
	if td.HasArg("width") {
		d.width = 2
	}
	d.epoch++
	replay := engine.NewReplay(guard.Limits{MovesAtOnce: d.width})
	first := engine.Record{Version: engine.RecordVersion, Kind: engine.KindLeader, Epoch: d.epoch, Seq: 1,
		Leader: &engine.Leadership{What: engine.Leads}}
	d.log = append(d.log, first)
	for _, r := range d.log {
		payload, err := json.Marshal(r)
		if err != nil {
			panic(err)
		}
		replay.Apply(r.Key(), payload)
	}
	d.engine = engine.New(engine.Options{Instance: fmt.Sprintf("p%d", d.epoch), Mode: engine.Govern,
		Manager: wishes{next: &d.wants}, Strategy: "wishes",
		Interval: 10 * time.Second, Lease: 15 * time.Second, PlanLife: time.Minute, Review: d.review,
		Limits: guard.Limits{MovesAtOnce: d.width}})
	return d.step(engine.Elected{Epoch: d.epoch, Seq: 1, Replay: replay})
}

func (d *dialogue) asks(t *testing.T, arg datadriven.CmdArg) engine.Event {
	k := engine.NewCommand(arg.Key, "anna", d.now, 15*time.Second)
	k.ID, k.Reason = "k", "upgrade"
	if len(arg.Vals) > 0 {
		k.Plan = arg.Vals[0]
		var what any = engine.DrainArgs{Broker: arg.Vals[0] + ":8080"}
		if n, err := strconv.Atoi(arg.Vals[0]); err == nil && arg.Key == engine.CommandMove {
			what = engine.MoveArgs{Decisions: []plan.Decision{transfer(names[n-1], a, b)}}
		}
		args, err := json.Marshal(what)
		if err != nil {
			t.Fatal(err)
		}
		k.Args = args
	}
	return engine.Asked{Command: k, Received: d.now}
}

// step takes a step, and tells what it wants done.
func (d *dialogue) step(event engine.Event) string {
	var s strings.Builder
	out := d.engine.Step(d.now, event)
	d.log = append(d.log, out.Store...)
	for _, r := range out.Store {
		fmt.Fprintf(&s, "writes %s\n", told(r))
	}
	for _, m := range out.Begin {
		d.begun[number(m.Decision.Bundle)] = m
		if m.Until.IsZero() {
			fmt.Fprintf(&s, "moves %s\n", moves(m.Decision))
		} else {
			fmt.Fprintf(&s, "looks what comes of %s, for %v\n", moves(m.Decision), m.Until.Sub(d.now))
		}
	}
	for _, h := range out.Stop {
		i := slices.IndexFunc(d.log, func(r engine.Record) bool { return r.Key() == h.Key })
		fmt.Fprintf(&s, "asks nothing more about %s: %s\n", moves(*d.log[i].Decision), h.Why)
	}
	if out.Look != nil {
		s.WriteString("looks at the cluster")
		if len(out.Look.Owned) > 0 {
			fmt.Fprintf(&s, ", and asks %s what it owns", strings.Join(out.Look.Owned, ", "))
		}
		s.WriteByte('\n')
	}
	if out.Fail != nil {
		fmt.Fprintf(&s, "ends: %v\n", out.Fail)
	}
	return s.String()
}

func number(bundle string) string { return fmt.Sprint(slices.Index(names, bundle) + 1) }

func moves(d plan.Decision) string {
	return fmt.Sprintf("%s %s>%s", number(d.Bundle), strings.TrimSuffix(d.Source, ":8080"),
		strings.TrimSuffix(d.Destination, ":8080"))
}

// told is a record in a few words.
func told(r engine.Record) string {
	switch r.Kind {
	case engine.KindPlan:
		text := fmt.Sprintf("plan %d:", r.Cycle)
		if r.Verdict != nil {
			for _, d := range r.Verdict.Run {
				text += " " + moves(d)
			}
			for _, x := range r.Verdict.Refused {
				text += fmt.Sprintf(" (not %s: %s)", moves(x.Decision), x.Why.Code)
			}
		}
		if r.Review != nil {
			text += fmt.Sprintf(" (%s waits for review)", r.Review.ID)
		}
		for _, x := range r.Drains {
			text += fmt.Sprintf(" (%s is drained: %d leave, %d wait, %d stay)", x.Broker, x.Leave, x.Wait, x.Stay)
		}
		return strings.TrimSpace(text + " " + r.Plan.Outcome.Code)
	case engine.KindIntent:
		return "intent " + moves(*r.Decision)
	case engine.KindOutcome:
		return strings.TrimSpace(fmt.Sprintf("outcome %s %s %s", moves(r.Outcome.Decision), r.Outcome.Result, r.Outcome.Why))
	case engine.KindCommand:
		return fmt.Sprintf("answer to %s: %t, %s", r.Command.What, r.Answer.Done, r.Answer.Text)
	case engine.KindPause:
		return fmt.Sprintf("pause %t", r.Pause.On)
	case engine.KindReview:
		return fmt.Sprintf("review %s %s", r.Review.ID, r.Review.State)
	case engine.KindLeader:
		return fmt.Sprintf("leader %s %s", r.Leader.What, r.Leader.Memory)
	}
	return string(r.Kind)
}
