package ballast_test

import (
	"io"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// TestExample: the example gets moves with their reasons from a cluster that is uneven.
func TestExample(t *testing.T) {
	ballast.Simulate(t, simulate.Extensible)
	stdout := os.Stdout
	defer func() { os.Stdout = stdout }()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	os.Stdout = w
	go func() {
		defer w.Close()
		ExampleFollow()
	}()
	printed, err := io.ReadAll(r)
	move := regexp.MustCompile(`(?m)^\S+/0x\w{8}_0x\w{8} \S+:8080 -> \S+:8080 \S+ `)
	if err != nil || !move.Match(printed) {
		t.Errorf("%v, printed:\n%s", err, printed)
	}
}

// TestDocumentedExample: the page for users of the library has the example's lines.
func TestDocumentedExample(t *testing.T) {
	page, err := os.ReadFile("docs/library.md")
	if err != nil {
		t.Fatal(err)
	}
	example, err := os.ReadFile("example_test.go")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(page), "```go\n")
	lines, _, found := strings.Cut(rest, "```\n")
	if !found || !strings.Contains(strings.ReplaceAll(string(example), "\n\t", "\n"), lines) {
		t.Errorf("docs/library.md does not quote example_test.go:\n%s", lines)
	}
}
