package campaign

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"
)

// maxVoids is how often Play lets one pair be void before it turns to the next.
const maxVoids = 3

// Subject is what a campaign measures.
type Subject struct {
	Commit string `json:"commit"` // the last one that changed the product
	Pulsar string `json:"pulsar"` // version
}

// attempt is a run that has ended.
type attempt struct {
	Subject
	Run
	Result
	Ended time.Time `json:"ended"`
}

// Ledger is a file of attempts, in order. Those of other subjects are kept, and do not count.
type Ledger struct {
	path     string
	subject  Subject
	attempts []attempt
}

// Open reads a ledger. The file need not exist.
func Open(path string, subject Subject) (*Ledger, error) {
	l := &Ledger{path: path, subject: subject}
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &l.attempts)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the campaign's results from %s: %w", path, err)
	}
	return l, nil
}

// add stores an attempt. The file is replaced in one step, so an interruption loses no earlier one.
func (l *Ledger) add(run Run, result Result) error {
	l.attempts = append(l.attempts, attempt{l.subject, run, result, time.Now().UTC().Truncate(time.Second)})
	text, err := json.MarshalIndent(l.attempts, "", " ")
	if err == nil {
		err = os.WriteFile(l.path+".new", append(text, '\n'), 0o644)
	}
	if err == nil {
		err = os.Rename(l.path+".new", l.path)
	}
	if err != nil {
		return fmt.Errorf("store the result of %v: %w", run, err)
	}
	return nil
}

// own returns the attempts of the ledger's subject.
func (l *Ledger) own() []attempt {
	return slices.DeleteFunc(slices.Clone(l.attempts), func(a attempt) bool { return a.Subject != l.subject })
}

// valid returns a pair's results since it was last void, by side.
func (l *Ledger) valid(p Pair) map[string]Result {
	results := map[string]Result{}
	for _, a := range l.own() {
		switch {
		case a.Pair != p || !a.Measured:
		case a.Void():
			clear(results)
		default:
			results[a.Side] = a.Result
		}
	}
	return results
}

// next returns the first run of a pair that has no valid result.
func (l *Ledger) next(p Pair) (run Run, missing bool) {
	results := l.valid(p)
	for _, run := range p.Runs() {
		if _, found := results[run.Side]; !found {
			return run, true
		}
	}
	return Run{}, false
}

// Play plays the missing runs, and stores each result. A run that failed is repeated only if its pair is void. A pair
// that stays void, or of which a run measured nothing, is left to the next call. An error from play stores nothing, and
// ends the call.
func (l *Ledger) Play(play func(Run) (Result, error)) error {
	for _, p := range Pairs() {
		if err := l.playPair(p, play); err != nil {
			return err
		}
	}
	return nil
}

func (l *Ledger) playPair(p Pair, play func(Run) (Result, error)) error {
	for voids := 0; voids < maxVoids; {
		run, missing := l.next(p)
		if !missing {
			break
		}
		result, err := play(run)
		if err != nil {
			return fmt.Errorf("%v: %w", run, err)
		}
		if err := l.add(run, result); err != nil || !result.Measured {
			return err
		}
		if result.Void() {
			voids++
		}
	}
	return nil
}

// Err names the runs that are missing or have failed.
func (l *Ledger) Err() error {
	var errs []error
	for _, p := range Pairs() {
		results := l.valid(p)
		for _, run := range p.Runs() {
			if result, found := results[run.Side]; !found {
				errs = append(errs, fmt.Errorf("%v has no valid result: run the campaign again", run))
			} else if result.Failed {
				errs = append(errs, fmt.Errorf("%v has failed", run))
			}
		}
	}
	return errors.Join(errs...)
}
