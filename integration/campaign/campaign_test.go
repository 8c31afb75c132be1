package campaign

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var (
	subject   = Subject{"abc", "4.2.4"}
	good      = Result{Measured: true, Recovered: true, Waited: 20, Idle: 40}
	saturated = Result{Measured: true, Recovered: true, Waited: 99, Idle: 9}
)

// script has the results of the first attempts at some runs, by name. All other attempts are good.
type script map[string][]Result

// play opens a ledger, and plays a script until the run named stop. It returns the names of the runs that it played.
func play(t *testing.T, path string, subject Subject, s script, stop string) (l *Ledger, played []string) {
	t.Helper()
	l, err := Open(path, subject)
	if err != nil {
		t.Fatal(err)
	}
	err = l.Play(func(run Run) (Result, error) {
		name, result := run.String(), good
		if name == stop {
			return good, context.Canceled
		}
		if played = append(played, name); len(s[name]) > 0 {
			result, s[name] = s[name][0], s[name][1:]
		}
		return result, nil
	})
	if errors.Is(err, context.Canceled) != (stop != "") || stop == "" && err != nil {
		t.Fatalf("stopping at %q gives %v", stop, err)
	}
	return l, played
}

func ledgerPath(t *testing.T) string { return filepath.Join(t.TempDir(), "campaign.json") }

func TestAnInterruptedCampaignResumes(t *testing.T) {
	path := ledgerPath(t)
	l, played := play(t, path, subject, nil, "cpu-1-Pulsar")
	if !slices.Equal(played, []string{"link-1-Ballast", "link-1-Pulsar", "cpu-1-Ballast"}) || l.Err() == nil {
		t.Errorf("played %v, error %v", played, l.Err())
	}
	if want := "| A CPU surge | not measured in 3 of 3 runs | not measured in 3"; !strings.Contains(l.Table(), want) {
		t.Errorf("half of a pair counts:\n%s", l.Table())
	}
	if l, played = play(t, path, subject, nil, ""); len(played) != 27 || played[0] != "cpu-1-Pulsar" || l.Err() != nil {
		t.Errorf("resumed with %v, error %v", played, l.Err())
	}
	for _, other := range []Subject{{"def", "4.2.4"}, {"abc", "5.0.1"}} {
		if _, played = play(t, path, other, nil, ""); len(played) != 30 {
			t.Errorf("%v played %d runs, want all 30", other, len(played))
		}
	}
	if _, played = play(t, path, subject, nil, ""); len(played) > 0 {
		t.Errorf("a finished campaign played %v", played)
	}
}

func TestASaturatedHostVoidsBothSides(t *testing.T) {
	slow := Result{Measured: true, Recovered: true, Failed: true, Waited: 77, Idle: 40, Lost: 2}
	l, played := play(t, ledgerPath(t), subject,
		script{"link-1-Ballast": {saturated, slow}, "link-1-Pulsar": {saturated}}, "")
	want := []string{"link-1-Ballast", "link-1-Ballast", "link-1-Pulsar", "link-1-Ballast", "link-1-Pulsar",
		"cpu-1-Ballast"}
	if !slices.Equal(played[:len(want)], want) || l.Err() != nil {
		t.Errorf("played %v, error %v", played, l.Err())
	}
	for _, want := range []string{"idle: 2.", "void pairs: 1.", "void runs: 2.", "| A full link | 20s | 20s |"} {
		if !strings.Contains(l.Table(), want) {
			t.Errorf("the table lacks %q:\n%s", want, l.Table())
		}
	}
}

func TestOnlyRunsWithoutAResultAreRepeated(t *testing.T) {
	path := ledgerPath(t)
	l, _ := play(t, path, subject, script{"link-2-Ballast": {saturated, saturated, saturated},
		"cpu-3-Pulsar": {{}}, "crash-1-Ballast": {{Measured: true, Failed: true, Idle: 40}}}, "")
	if table := l.Table(); !strings.Contains(table, "idle: 3.") || !strings.Contains(table, "measured nothing: 1.") {
		t.Errorf("the counts are wrong:\n%s", table)
	}
	l, played := play(t, path, subject, nil, "")
	if !slices.Equal(played, []string{"link-2-Ballast", "link-2-Pulsar", "cpu-3-Pulsar"}) {
		t.Errorf("the second call played %v", played)
	}
	if err := l.Err(); err == nil || err.Error() != "crash-1-Ballast has failed" {
		t.Errorf("error %v", err)
	}
}

func TestCells(t *testing.T) {
	waited := func(seconds float64) Result { return Result{Recovered: true, Waited: seconds} }
	for want, results := range map[string][]Result{
		"4s to 31s":                             {waited(31.2), waited(3.7), waited(12)},
		"0s":                                    {waited(0), waited(0.2), waited(0)},
		"not recovered after 3m in 3 of 3 runs": {{Waited: 170}, {Waited: 178}, {Waited: 90}},
		"9s; not measured in 2 of 3 runs":       {waited(9)},
		"0s; a broker stayed overloaded in 1 of 3 runs": {waited(0), waited(0), {Recovered: true, Unrelieved: true}},
		"9s; not recovered after 3m in 1 of 3 runs; failed in 1 of 3 runs; messages lost: 4": {waited(9), {},
			{Failed: true, Recovered: true, Waited: 1, Lost: 4}},
	} {
		if got := cell(results); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestResultsAreReadFromFigures(t *testing.T) {
	figures := map[string]string{WaitedFigure: "20.0", RecoveredFigure: "true", IdleFigure: "40.0"}
	if got := ResultOf("pass", figures); got != good {
		t.Errorf("a pass gives %+v", got)
	}
	figures[OverloadFigure], figures[RelievedFigure] = "180.0", "false"
	if got := ResultOf("pass", figures); got.Overload != 180 || !got.Unrelieved {
		t.Errorf("a lasting overload gives %+v", got)
	}
	figures[LostFigure] = "3"
	if got := ResultOf("fail", figures); !got.Measured || !got.Failed || got.Lost != 3 {
		t.Errorf("a loss gives %+v", got)
	}
	for _, got := range []Result{ResultOf("skip", figures), ResultOf("fail", nil)} {
		if got.Measured || got.Void() {
			t.Errorf("a run that measured nothing gives %+v", got)
		}
	}
}

func TestADamagedLedgerIsRefused(t *testing.T) {
	path := ledgerPath(t)
	if err := os.WriteFile(path, []byte("[{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(path, subject); err == nil {
		t.Error("it would be overwritten")
	}
}
