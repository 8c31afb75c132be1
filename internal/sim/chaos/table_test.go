package chaos

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
)

// batch has the results of one build, by seed.
type batch map[uint64]Result

func (b batch) save(t *testing.T, path string) {
	text, err := json.Marshal(b)
	if err == nil {
		err = os.WriteFile(path, text, 0o644)
	}
	if err != nil {
		t.Errorf("save the results: %v", err)
	}
}

// compare prints saved batches side by side.
func compare(t *testing.T, paths []string) {
	names, batches := make([]string, len(paths)), make([]batch, len(paths))
	for i, path := range paths {
		text, err := os.ReadFile(path)
		if err == nil {
			err = json.Unmarshal(text, &batches[i])
		}
		if err != nil {
			t.Fatalf("read the results in %s: %v", path, err)
		}
		names[i] = strings.TrimSuffix(filepath.Base(path), ".json")
	}
	fmt.Print(table(names, batches))
}

// breaking returns those of some seeds that break a promise or a check.
func (b batch) breaking(name string, seeds []uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(seeds), func(seed uint64) bool {
		return !slices.ContainsFunc(b[seed].Broken(), func(check string) bool { return strings.HasPrefix(check, name) })
	})
}

func (b batch) sum(seeds []uint64) (sum Figures) {
	for _, seed := range seeds {
		f := b[seed].Figures
		sum.Waiting += f.Waiting
		sum.ControlWaiting += f.ControlWaiting
		sum.Moves += f.Moves
		sum.SafeRestarts += f.SafeRestarts
		sum.OpenGates += f.OpenGates
	}
	return sum
}

// table has a column for each batch, about the seeds that all have. It has a row for each promise, for each check that
// has failed, and for each figure.
func table(names []string, batches []batch) string {
	seeds := slices.Sorted(maps.Keys(batches[0]))
	for _, b := range batches {
		seeds = slices.DeleteFunc(seeds, func(seed uint64) bool {
			_, played := b[seed]
			return !played
		})
	}
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "OF %d SEEDS\t%s\n", len(seeds), strings.Join(names, "\t"))
	row := func(name string, cell func(batch) string) {
		for _, b := range batches {
			name += "\t" + cell(b)
		}
		fmt.Fprintln(w, name)
	}
	last := ""
	for _, check := range Checks() {
		if promise, _, _ := strings.Cut(check, "/"); promise != last {
			row(promise, func(b batch) string { return fmt.Sprint(len(b.breaking(promise, seeds))) })
			last = promise
		}
		if slices.ContainsFunc(batches, func(b batch) bool { return len(b.breaking(check, seeds)) > 0 }) {
			row("  "+check, func(b batch) string {
				broken := b.breaking(check, seeds)
				return fmt.Sprint(len(broken), broken[:min(len(broken), 6)])
			})
		}
	}
	row("Topic-seconds with a wait", func(b batch) string {
		f := b.sum(seeds)
		return fmt.Sprintf("%.0f, %.2f of the controls'", f.Waiting, f.Waiting/max(f.ControlWaiting, 1))
	})
	row("Moves", func(b batch) string { return fmt.Sprint(b.sum(seeds).Moves) })
	gates := func(name string, seeds []uint64) {
		row(name, func(b batch) string {
			f := b.sum(seeds)
			return fmt.Sprintf("%s of %d", percent(float64(f.OpenGates)/float64(max(f.SafeRestarts, 1))), f.SafeRestarts)
		})
	}
	gates("Gate open for safe restarts", seeds)
	gates("  with bursty traffic", slices.DeleteFunc(seeds, func(seed uint64) bool { return !Draw(seed).Cluster.Bursty }))
	_ = w.Flush() // a strings.Builder never fails
	return text.String()
}

func TestBatchesAreComparedOnTheirCommonSeeds(t *testing.T) {
	broken := []Violation{{Check: "Truthful/gate"}, {Check: "Truthful/load"}}
	before := batch{1: {Violations: broken, Figures: Figures{30, 40, 2, 10, 5}}, 2: {Violations: broken}}
	after := batch{1: {Figures: Figures{10, 40, 3, 10, 9}}, 3: {}}
	got := strings.Join(strings.Fields(table([]string{"before", "after"}, []batch{before, after})), " ")
	for _, want := range []string{"OF 1 SEEDS before after Safe 0 0 Harmless",
		"Truthful 1 0 Truthful/load 1 [1] 0 [] Truthful/gate 1 [1] 0 [] Calm",
		"30, 0.75 of the controls' 10, 0.25 of the controls' Moves 2 3", "restarts 50% of 10 90% of 10"} {
		if !strings.Contains(got, want) {
			t.Errorf("the table lacks %q:\n%s", want, got)
		}
	}
}
