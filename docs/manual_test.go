package docs

import (
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func glob(t *testing.T, patterns ...string) []string {
	t.Helper()
	var all []string
	for _, pattern := range patterns {
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) == 0 {
			t.Fatalf("no file matches %s: %v", pattern, err)
		}
		all = append(all, files...)
	}
	return all
}

func TestLinksResolve(t *testing.T) {
	links := regexp.MustCompile(`\]\(([^):\s]+)\)`)
	for _, page := range glob(t, "../*.md", "*.md", "*/*.md", "*/*/*.md") {
		for _, m := range links.FindAllStringSubmatch(read(t, page), -1) {
			target, anchor, _ := strings.Cut(m[1], "#")
			file := page
			if target != "" {
				file = filepath.Join(filepath.Dir(page), target)
			}
			if _, err := os.Stat(file); err != nil {
				t.Errorf("%s links %s: %v", page, m[1], err)
			} else if anchor != "" && !hasAnchor(read(t, file), anchor) {
				t.Errorf("%s links %s: no such anchor", page, m[1])
			}
		}
	}
}

var heading, punctuation = regexp.MustCompile(`(?m)^#+ (.*)`), regexp.MustCompile(`[^\w -]`)

func hasAnchor(text, anchor string) bool {
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		if strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == anchor {
			return true
		}
	}
	return strings.Contains(text, `<a id="`+anchor+`">`)
}

func TestReadmeLinksEveryPage(t *testing.T) {
	readme := read(t, "../README.md")
	for _, page := range glob(t, "*.md", "reference/*.md") {
		if !strings.Contains(readme, "(docs/"+page+")") {
			t.Errorf("README.md does not link docs/%s", page)
		}
	}
}

func TestSourceCitesExistingPages(t *testing.T) {
	cited := regexp.MustCompile(`\bdocs/([\w/-]+\.md)`)
	files := glob(t, "../Makefile", "../deploy/*/*.yaml", "../deploy/systemd/*", "../deploy/chart/templates/*")
	for _, file := range append(files, goFiles(t)...) {
		for _, m := range cited.FindAllStringSubmatch(read(t, file), -1) {
			if _, err := os.Stat(m[1]); err != nil {
				t.Errorf("%s cites %s: %v", file, m[0], err)
			}
		}
	}
}

func TestManualNamesExistingSettings(t *testing.T) {
	setting := regexp.MustCompile("`((?:ballast|loadBalancer)[A-Z]\\w+)[`=]")
	for _, page := range glob(t, "../*.md", "*.md") {
		for _, m := range setting.FindAllStringSubmatch(read(t, page), -1) {
			if page != "upgrade.md" && !isKey(m[1]) { // the upgrade page lists retired settings
				t.Errorf("%s: %s is not a setting", page, m[1])
			}
		}
	}
}

func TestTroubleshootingMatchesReasonCodes(t *testing.T) {
	text, codes := read(t, "troubleshooting.md"), reasonCodes(t)
	ids := slices.Sorted(maps.Keys(codes))
	for _, m := range regexp.MustCompile("`([A-Z]+_[A-Z_*]+)`").FindAllStringSubmatch(text, -1) {
		if !slices.ContainsFunc(ids, func(id string) bool { ok, _ := path.Match(m[1], id); return ok }) {
			t.Errorf("troubleshooting.md: %s is not a reason code", m[1])
		}
	}
	for _, id := range ids {
		if strings.Contains(codes[id].at, "/advise/") && !strings.Contains(text, "`"+id+"`") {
			t.Errorf("troubleshooting.md has no fix for the advice %s", id)
		}
	}
}
