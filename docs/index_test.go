package docs

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/strategies"
	"github.com/ballast-lb/ballast/hindsight"
)

// TestManualListsEveryStrategy checks the manual against the registry.
func TestManualListsEveryStrategy(t *testing.T) {
	r, err := strategies.Registry(nil)
	if err != nil {
		t.Fatal(err)
	}
	text := read(t, "strategies.md")
	check := func(name string) {
		if name != hindsight.Name && !strings.Contains(text, "`"+name+"`") {
			t.Errorf("strategies.md does not list %s", name)
		}
	}
	for _, e := range r.Managers {
		check(e.Name)
	}
	for _, e := range r.Shedders {
		check(e.Name)
	}
	for _, e := range r.Placers {
		check(e.Name)
	}
}

// TestEveryStrategyHasAnExample: the page of each shedding and placement strategy, except Simple's, runs it.
func TestEveryStrategyHasAnExample(t *testing.T) {
	r, err := strategies.Registry(nil)
	if err != nil {
		t.Fatal(err)
	}
	ran := make(map[string]bool)
	for _, path := range pages(t) {
		for _, block := range strings.Split(read(t, path), fence)[1:] {
			block, _, _ = strings.Cut(block, "\n```")
			m := regexp.MustCompile(`(?m)^cluster .*manager=(\w+)`).FindStringSubmatch(block)
			if m == nil {
				continue
			}
			for _, x := range regexp.MustCompile(`(shed|place)=(\w+)`).FindAllStringSubmatch(block, -1) {
				ran[m[1]+" "+x[1]+" "+x[2]] = true
			}
			for command, name := range map[string]string{"shed": first(r.Shedders, m[1]), "place": first(r.Placers, m[1])} {
				if !strings.Contains(block, " "+command+"=") {
					ran[m[1]+" "+command+" "+name] = true
				}
			}
		}
	}
	for _, e := range r.Shedders {
		if !ran[e.Managers[0]+" shed "+e.Name] {
			t.Errorf("no page runs %s of the %s manager", e.Name, e.Managers[0])
		}
	}
	for _, e := range r.Placers {
		if !ran[e.Managers[0]+" place "+e.Name] {
			t.Errorf("no page runs %s of the %s manager", e.Name, e.Managers[0])
		}
	}
}

// first is the strategy that a load manager has if nobody names one; "" if it has none to choose.
func first[T any](list []balance.Entry[T], manager string) string {
	for _, e := range list {
		if slices.Contains(e.Managers, manager) {
			return e.Name
		}
	}
	return ""
}

// TestArchitecture: the page names every internal package and, with its reason, every module that the program needs.
func TestArchitecture(t *testing.T) {
	page := read(t, "architecture.md")
	packages, err := filepath.Glob("../internal/*/*")
	if err != nil {
		t.Fatal(err)
	}
	modules, _, _ := strings.Cut(read(t, "../go.mod"), "\n)")
	names := regexp.MustCompile(`(?m)^\t(?:github\.com/)?(\S+)`).FindAllStringSubmatch(modules, -1)
	if len(packages) == 0 || len(names) == 0 {
		t.Fatalf("%d packages, %d modules", len(packages), len(names))
	}
	for _, path := range packages {
		if name := filepath.Base(path); filepath.Ext(name) == "" && name != "testdata" {
			names = append(names, []string{"", name})
		}
	}
	for _, name := range names {
		if !strings.Contains(page, "`"+name[1]+"`") {
			t.Errorf("architecture.md does not name %s", name[1])
		}
	}
}

// TestFaultsAreMended: in the last column of a table of faults stand repairs, keys or words, and every repair stands
// on some page besides the list of all.
func TestFaultsAreMended(t *testing.T) {
	repairs, on := strategies.Repairs(), make(map[string]bool)
	for _, path := range pages(t) {
		text := read(t, path)
		for _, name := range repairs {
			if strings.Contains(text, "`"+name+"`") {
				on[name] = true
			}
		}
		for _, row := range rows(text, "| fault |") {
			for _, m := range regexp.MustCompile("`([a-z][A-Za-z]+)`").FindAllStringSubmatch(row[2], -1) {
				if !slices.Contains(repairs, m[1]) && !isKey(m[1]) {
					t.Errorf("%s: %s is neither a repair nor a key", path, m[1])
				}
			}
		}
	}
	for _, name := range repairs {
		if !on[name] {
			t.Errorf("no page says what %s mends", name)
		}
	}
}

// registered says whether an entry of the registry has the name.
func registered[T any](list []balance.Entry[T], name string) bool {
	return slices.ContainsFunc(list, func(e balance.Entry[T]) bool { return e.Name == name })
}
