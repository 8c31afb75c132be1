package internal

import (
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// layers ranks the groups of internal/. A package imports only its own group and groups of a lower rank.
var layers = map[string]int{
	"util": 1, "model": 2, "control": 3, "pulsar": 4, "kube": 4, "status": 5, "sim": 6, "ops": 7, "ui": 8,
}

func TestImportsPointDownward(t *testing.T) {
	err := fs.WalkDir(os.DirFS("."), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		from, _, _ := strings.Cut(path, "/")
		if layers[from] == 0 {
			return fmt.Errorf("internal/%s is in no layer: move it into a group or rank it in layers", from)
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		for _, spec := range file.Imports {
			target, ok := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), "github.com/ballast-lb/ballast/internal/")
			if to, _, _ := strings.Cut(target, "/"); ok && to != from && layers[to] >= layers[from] {
				t.Errorf("%s imports %s, but %s is not below %s", path, target, to, from)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestDashboardScriptsHaveNoImportCycle(t *testing.T) {
	imports := regexp.MustCompile(`(?:from|import) ['"]\./([\w.-]+)['"]`)
	var visit func(name string, chain []string)
	visit = func(name string, chain []string) {
		if slices.Contains(chain, name) {
			t.Fatalf("import cycle: %s -> %s", strings.Join(chain, " -> "), name)
		}
		script, err := os.ReadFile("ui/dashboard/static/" + name)
		if err != nil {
			t.Fatal(err)
		}
		found := imports.FindAllSubmatch(script, -1)
		if len(chain) == 0 && len(found) == 0 {
			t.Fatalf("found no imports in %s", name)
		}
		for _, m := range found {
			visit(string(m[1]), append(chain, name))
		}
	}
	visit("app.js", nil)
}
