package docs

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

type declared struct{ sentence, at string }

// reasonCodes collects the reason codes in the source. A code with two different messages fails the test.
func reasonCodes(t *testing.T) map[string]declared {
	t.Helper()
	codes := make(map[string]declared)
	for _, path := range goFiles(t) {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			id, sentence, ok := codeOf(n)
			if !ok {
				return true
			}
			at := files.Position(n.Pos()).String()
			if first, known := codes[id]; !known {
				codes[id] = declared{sentence, at}
			} else if first.sentence != sentence {
				t.Errorf("%s means two things:\n%s: %s\n%s: %s", id, first.at, first.sentence, at, sentence)
			}
			return true
		})
	}
	for _, id := range []string{"DISABLED", "POLICY_FROZEN"} { // of two packages
		if _, found := codes[id]; !found {
			t.Errorf("%s was not found among %d codes", id, len(codes))
		}
	}
	return codes
}

// TestReasonCodeReference checks the generated page against the source.
func TestReasonCodeReference(t *testing.T) {
	const page = "reference/reason-codes.md"
	var want strings.Builder
	want.WriteString("# Reason codes\n\nCodes are stable; messages can change. Names in braces are the `numbers` of " +
		"a reason in JSON output.\n`make docs` generates this page.\n\n| Code | Message |\n|---|---|\n")
	codes, escape := reasonCodes(t), strings.NewReplacer("|", `\|`, "<", `\<`)
	for _, id := range slices.Sorted(maps.Keys(codes)) {
		fmt.Fprintf(&want, "| `%s` | %s |\n", id, escape.Replace(codes[id].sentence))
	}
	if rewriting() {
		write(t, page, want.String())
	}
	if read(t, page) != want.String() {
		t.Errorf("%s is out of date: run make docs", page)
	}
}

// goFiles are the project's Go files without tests.
func goFiles(t *testing.T) []string {
	t.Helper()
	var files []string
	err := filepath.WalkDir("..", func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// codeOf is the code and the sentence of a literal of type Code, with or without names of its fields.
func codeOf(n ast.Node) (id, sentence string, ok bool) {
	lit, isLit := n.(*ast.CompositeLit)
	if !isLit || len(lit.Elts) != 2 {
		return "", "", false
	}
	name, _ := lit.Type.(*ast.Ident)
	if of, qualified := lit.Type.(*ast.SelectorExpr); qualified {
		name = of.Sel
	}
	if name == nil || name.Name != "Code" {
		return "", "", false
	}
	var parts [2]string
	for i, e := range lit.Elts {
		if field, named := e.(*ast.KeyValueExpr); named {
			e = field.Value
		}
		if parts[i], ok = text(e); !ok { // made while the program runs
			return "", "", false
		}
	}
	return parts[0], parts[1], true
}

// text is a string that the source spells out, in one piece or several.
func text(e ast.Expr) (string, bool) {
	switch e := e.(type) {
	case *ast.BasicLit:
		s, err := strconv.Unquote(e.Value)
		return s, err == nil
	case *ast.BinaryExpr:
		left, ok := text(e.X)
		right, too := text(e.Y)
		return left + right, ok && too
	}
	return "", false
}
