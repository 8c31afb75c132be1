package chaos

import (
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

// The flags of make simulate.
var (
	seeds    = flag.String("seeds", "", "play the schedules of so many seeds")
	first    = flag.String("first", "1", "the first of those seeds")
	seed     = flag.String("seed", "", "play the schedule of one seed, and shrink it if it breaks a promise")
	file     = flag.String("schedule", "", "play the schedule in this file")
	shrinkTo = flag.String("check", "", `shrink for this check, such as Truthful/limit; "" = the first, "none" = do not`)
	until    = flag.Duration("until", drawnDuration, "end drawn schedules early, which is faster but does not judge Calm")
	outDir   = flag.String("out", os.TempDir(), "the directory for shrunk schedules")

	latencies = flag.Uint64("latencies", 0, "draw other latencies, to see how much of a difference is noise")
	saveTo    = flag.String("save", "", "write the results of the seeds to this file")
	compared  = flag.String("compare", "", "print the results in these files, separated by commas, for their common seeds")
)

// TestSimulate is make simulate.
func TestSimulate(t *testing.T) {
	switch {
	case *compared != "":
		compare(t, strings.Split(*compared, ","))
	case *file != "":
		s := readSchedule(t, *file)
		s.Latencies += *latencies
		result := play(t, s)
		fmt.Print(result.Story)
		fail(t, result)
	case *seed != "":
		playSeed(t, drawn(number(t, "SEED", *seed, 0)))
	case *seeds != "":
		playSeeds(t, number(t, "FIRST", *first, 0), int(number(t, "SEEDS", *seeds, 1)))
	default:
		t.Skip("run make simulate")
	}
}

// drawn returns the schedule of a seed as the flags change it.
func drawn(seed uint64) Schedule {
	s := Draw(seed).until(*until)
	s.Latencies = *latencies
	return s
}

// number reads a variable of make simulate.
func number(t *testing.T, name, value string, least uint64) uint64 {
	t.Helper()
	n, err := strconv.ParseUint(value, 10, 32)
	if err != nil || n < least {
		t.Fatalf("%s is %q: use a whole number from %d to %d", name, value, least, math.MaxUint32)
	}
	return n
}

func fail(t *testing.T, result Result) {
	t.Helper()
	for _, v := range result.Violations {
		t.Error(v)
	}
}

// playSeed tells the story of a schedule. If that breaks a promise, it is the story of the shrunk one.
func playSeed(t *testing.T, s Schedule) {
	if *shrinkTo != "" && *shrinkTo != "none" && !slices.Contains(Checks(), *shrinkTo) {
		t.Fatalf("CHECK is %q: use none, or one of %s", *shrinkTo, strings.Join(Checks(), ", "))
	}
	result := play(t, s)
	defer fail(t, result)
	i := slices.IndexFunc(result.Violations, func(v Violation) bool { return *shrinkTo == "" || v.Check == *shrinkTo })
	if i < 0 {
		fmt.Print(result.Story)
		return
	}
	fmt.Printf("Seed %d breaks %v\n", s.Seed, result.Violations[i])
	s, result = Shrink(s, result, result.Violations[i], func(candidate Schedule) Result {
		fmt.Printf("Shrinking: %d events in %v\n", len(candidate.Events), candidate.Duration)
		return play(t, candidate)
	})
	path := filepath.Join(*outDir, fmt.Sprintf("seed-%d.yaml", s.Seed))
	text, err := s.Encode()
	if err == nil {
		err = os.WriteFile(path, text, 0o644)
	}
	if err != nil {
		t.Error(err)
	}
	fmt.Printf("\n%s\nRepeat it with: make simulate SCHEDULE=%s\n", result.Story, path)
}

// playSeeds plays many schedules, one on each core, and counts the violations.
func playSeeds(t *testing.T, first uint64, seeds int) {
	var mu sync.Mutex
	var workers errgroup.Group
	workers.SetLimit(runtime.GOMAXPROCS(0))
	results, began := batch{}, time.Now()
	for seed := first; seed < first+uint64(seeds); seed++ {
		workers.Go(func() error {
			result := play(t, drawn(seed))
			mu.Lock()
			defer mu.Unlock()
			results[seed] = Result{Violations: result.Violations, Figures: result.Figures}
			done := len(results)
			left := time.Since(began) / time.Duration(done) * time.Duration(seeds-done)
			fmt.Printf("%d/%d, %v left: seed %d has %d violations\n", done, seeds, left.Round(time.Second), seed,
				len(result.Violations))
			for _, v := range result.Violations {
				fmt.Printf("    %v\n", v)
				t.Fail()
			}
			return nil
		})
	}
	_ = workers.Wait() // no worker returns an error
	fmt.Printf("\n%s\nShrink one with: make simulate SEED=N CHECK=Promise/part\n",
		table([]string{"RUN"}, []batch{results}))
	if *saveTo != "" {
		results.save(t, *saveTo)
	}
}

func readSchedule(t *testing.T, path string) Schedule {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	s, err := Parse(text)
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	return s
}

// TestSchedules plays the committed schedules and the fixed sample of seeds. Each must break exactly the checks that
// its file lists, so that neither a new violation nor a fixed one goes unnoticed.
func TestSchedules(t *testing.T) {
	paths, err := filepath.Glob("testdata/*.yaml")
	if err != nil || len(paths) == 0 {
		t.Fatalf("found %d schedules: %v", len(paths), err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".yaml"), func(t *testing.T) {
			t.Parallel()
			s := readSchedule(t, path)
			if result := play(t, s); !slices.Equal(result.Broken(), s.Breaks) {
				t.Errorf("it breaks %v, but its file says %v\n%s\nRepeat it with: make simulate SCHEDULE=internal/sim/chaos/%s",
					result.Broken(), s.Breaks, result.Story, path)
			}
		})
	}
}
