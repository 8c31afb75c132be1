package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/pulsar/connect"
)

// example is a command line found in help or docs.
type example struct {
	where, line string
	inline      bool // prose may name a command or a flag and omit its arguments
}

var (
	commandLine = regexp.MustCompile(`(?:^\s*|\$ |&& |\|\| |; |\(|\bdo |-- )` +
		`(?:\S*/)?ballast ((?:"[^"]*"|'[^']*'|[^#|&;<>)])+)`)
	inlineCode  = regexp.MustCompile("`(ballast\\s[^`]*?)`|\"(ballast\\s[^\"]*)\"")
	shellWord   = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\S)+`)
	placeholder = regexp.MustCompile(`"(\$\w+|[A-Z]+)"`)
	omitted     = regexp.MustCompile(`missing argument|is missing|needs an argument|` +
		`requires at least|received 0|0 names given|required`)
)

// examplesIn finds the command lines in the code blocks and inline code of a help text or Markdown page.
func examplesIn(where, text string) (out []example) {
	add := func(code string, inline bool) {
		for _, m := range commandLine.FindAllStringSubmatch(code, -1) {
			out = append(out, example{where, strings.TrimSpace(m[1]), inline})
		}
	}
	for i, part := range strings.Split(strings.ReplaceAll(text, "\\\n", " "), "```") {
		for line := range strings.Lines(part) {
			if i%2 == 1 || strings.HasPrefix(line, "  ") {
				add(line, false)
			}
		}
		for _, m := range inlineCode.FindAllStringSubmatch(part, -1) {
			add(m[1]+m[2], true)
		}
	}
	return out
}

// barrier is an environment variable that names no setting.
const barrier = "BALLAST_EXAMPLE_STOPS_HERE"

// check runs an example up to the point where the command loads its settings, which an invalid environment variable
// then prevents. Without settings no command has an address, and its context is already canceled.
func (e example) check() error {
	args := shellWord.FindAllString(e.line, -1)
	for i := range args {
		args[i] = strings.NewReplacer(`"`, "", "'", "").Replace(args[i])
	}
	a := &app{environ: []string{barrier + "=1"}, stdout: io.Discard, stderr: io.Discard}
	root := newRoot(a)
	root.SetArgs(args)
	root.SetErr(io.Discard)
	if cmd, _, err := root.Find(args); err == nil && cmd.Name() == "demo" { // it would listen on fixed ports
		cmd.RunE = func(*cobra.Command, []string) error { return nil }
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	switch err := root.ExecuteContext(ctx); {
	case err == nil, errors.Is(err, context.Canceled), errors.Is(err, fs.ErrNotExist):
	case strings.Contains(err.Error(), barrier), placeholder.MatchString(err.Error()):
	case e.inline && omitted.MatchString(err.Error()):
	default:
		return err
	}
	flags, err := a.flagLayer()
	if err == nil {
		_, err = connect.Resolve("", flags)
	}
	return err
}

// isolate keeps examples away from the developer's files and clusters.
func isolate(t *testing.T) {
	if _, err := (&app{environ: []string{barrier + "=1"}}).layers(); err == nil {
		t.Fatalf("%s no longer stops commands before they connect", barrier)
	}
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("HOME", dir)
	t.Setenv("KUBECONFIG", filepath.Join(dir, "none"))
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
}

func helpExamples(t *testing.T, c *cobra.Command) []example {
	out := examplesIn(c.CommandPath()+" --help", c.Long+"\n"+c.Example)
	if c.Example == "" && c.IsAvailableCommand() && !c.HasSubCommands() {
		t.Errorf("%s has no example", c.CommandPath())
	}
	if c.Name() != "completion" { // Cobra writes the help of its subcommands
		for _, sub := range c.Commands() {
			out = append(out, helpExamples(t, sub)...)
		}
	}
	return out
}

func TestExamplesAreAccepted(t *testing.T) {
	all := helpExamples(t, newRoot(&app{}))
	inHelp := len(all)
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/reference/*.md"} {
		pages, _ := filepath.Glob("../../" + pattern) // the patterns are valid
		for _, page := range pages {
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			if filepath.Base(page) != "cli.md" { // generated from the help
				all = append(all, examplesIn(page, string(text))...)
			}
		}
	}
	if inDocs := len(all) - inHelp; inHelp < 50 || inDocs < 50 {
		t.Errorf("found only %d examples in help and %d in docs", inHelp, inDocs)
	}
	isolate(t)
	for _, e := range all {
		if err := e.check(); err != nil {
			t.Errorf("%s: ballast %s: %v", e.where, e.line, err)
		}
	}
}

func TestBadExamplesAreRejected(t *testing.T) {
	isolate(t)
	for _, line := range []string{"bogus", "plan --bogus", "plan bogus", "plan -o bogus",
		"scoreboard --scenario bogus", "run --mode bogus", "log --kind bogus", "tail bogus",
		"bundles --sort bogus", "plan --set bogus=1", "whatif --traffic bogus"} {
		found := examplesIn("", fmt.Sprintf("Run `ballast %s`:\n```sh\nbin/ballast %[1]s  # remark\n```\n", line))
		if len(found) != 2 {
			t.Errorf("%s: found %v, want two examples", line, found)
		}
		for _, e := range found {
			if err := e.check(); err == nil || !strings.Contains(err.Error(), "bogus") {
				t.Errorf("%s: got %v, want an error that names the bad value", line, err)
			}
		}
	}
}
