package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"flag"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

var pictures = flag.String("pictures", "", "folder for pictures of the pages, as docs shows them")

// seat is a browser in front of a demonstration.
type seat struct {
	testing.TB
	ctx     context.Context
	address string
}

// sit starts a demonstration and a browser. The test is skipped where there is no browser.
func sit(t *testing.T, args ...string) *seat {
	t.Helper()
	s := browse(t)
	s.address = startDemo(t, args...)
	return s
}

// startDemo runs a demonstration until the test ends, and returns the address of its dashboard.
func startDemo(t *testing.T, args ...string) (address string) {
	t.Helper()
	in, out := io.Pipe()
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan string, 1)
	go func() {
		var errs bytes.Buffer
		code := run(ctx, append([]string{"demo", "--stay", "--listen", "127.0.0.1:0"}, args...), nil, out, &errs)
		ended <- fmt.Sprintf("exit code %d: %s", code, &errs)
		out.Close()
	}()
	found := make(chan string, 1)
	go func() { // the demonstration writes until it ends
		var all bytes.Buffer
		part := make([]byte, 4096)
		for {
			n, err := in.Read(part)
			all.Write(part[:n])
			if m := regexp.MustCompile(`http://\S+`).FindString(all.String()); m != "" && len(found) == 0 &&
				!strings.HasSuffix(all.String(), m) {
				select {
				case found <- m:
				default:
				}
			}
			if err != nil {
				return
			}
		}
	}()
	t.Cleanup(func() {
		cancel()
		if text := <-ended; !strings.HasPrefix(text, "exit code 0") {
			t.Errorf("the demonstration ended with %s", text)
		}
	})
	select {
	case address = <-found:
	case text := <-ended:
		t.Fatal(text)
	}
	return address
}

// skipOutsideCI skips a test whose tools are missing. In CI it fails the test instead.
func skipOutsideCI(t testing.TB, format string, args ...any) {
	t.Helper()
	if os.Getenv("CI") == "true" {
		t.Fatalf(format, args...)
	}
	t.Skipf(format, args...)
}

// browse starts a browser.
func browse(t testing.TB) *seat {
	t.Helper()
	var program string
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			program = path
			break
		}
	}
	if program == "" {
		skipOutsideCI(t, "no browser is installed: apt-get install chromium")
	}
	options := append(
		chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(program),
		chromedp.NoSandbox,
		chromedp.WindowSize(1280, 1000),
	)
	allocated, end := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(end)
	page, leave := chromedp.NewContext(allocated)
	t.Cleanup(leave)
	messages := chromedp.Console(page)
	go func() {
		for m, err := range messages {
			if err != nil {
				return
			}
			if m.Type == chromedp.ConsoleException {
				t.Errorf("the page has an error: %s", m.Text)
			}
		}
	}()
	return &seat{TB: t, ctx: page}
}

// patience ends a test whose page will never say what is waited for. A busy machine needs much of it.
const patience = 3 * time.Minute

// do carries out actions, and gives up after a while.
func (s *seat) do(what string, actions ...chromedp.Action[chromedp.Void]) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	if err := chromedp.Do(ctx, actions...); err != nil {
		s.lost(what, err)
	}
}

// get is what an action finds.
func get[T any](s *seat, what string, action chromedp.Action[T]) T {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	found, err := chromedp.Run(ctx, action)
	if err != nil {
		s.lost(what, err)
	}
	return found
}

func (s *seat) lost(what string, err error) {
	s.Helper()
	text, _ := chromedp.Run(s.ctx, chromedp.Evaluate[string](`document.body.innerText`))
	s.Fatalf("%s: %v; the page says:\n%s", what, err, text)
}

// open opens a page by its address.
func (s *seat) open(hash string) {
	s.Helper()
	s.do("open "+hash, chromedp.Navigate(s.address+"/"+hash))
}

// reads waits until the page says something.
func (s *seat) reads(text string) {
	s.Helper()
	get(
		s,
		fmt.Sprintf("wait for %q", text),
		chromedp.Poll[bool](fmt.Sprintf(`document.body.innerText.includes(%q)`, text),
			chromedp.WithPollingInterval(50*time.Millisecond), chromedp.WithPollingTimeout(patience)),
	)
}

// button clicks the one with this text, once it is there.
func (s *seat) button(text string) {
	s.Helper()
	s.click(fmt.Sprintf(`//button[normalize-space()=%q and not(ancestor::dialog[not(@open)])]`, text))
}

// click clicks what is at an XPath, once it is there. The page draws itself anew whenever something happens: what is
// found in one step and clicked or read in the next may be gone.
func (s *seat) click(at string) {
	s.Helper()
	get(s, "click "+at, chromedp.Poll[bool](fmt.Sprintf(`(at => {
		const found = document.evaluate(at, document, null, XPathResult.FIRST_ORDERED_NODE_TYPE).singleNodeValue
		if (!found?.checkVisibility() || found.disabled) return false
		found.click()
		return true
	})(%q)`, at), chromedp.WithPollingInterval(50*time.Millisecond), chromedp.WithPollingTimeout(patience)))
}

// text is what stands at a selector, once something does.
func (s *seat) text(at string) string {
	s.Helper()
	return get(s, "read "+at, chromedp.Poll[string](fmt.Sprintf(`document.querySelector(%q)?.textContent`, at),
		chromedp.WithPollingTimeout(patience)))
}

// Somebody who is paged finds what is hot, lets a plan run, sees why a bundle
// moved, stops all moves, and empties a broker.
func TestOperatorInABrowser(t *testing.T) {
	t.Parallel()
	s := sit(t, "--set", "ballastReview=true")
	s.open("")
	s.reads("A plan is awaiting approval.")
	if hot := s.text(`.bars li:first-child a`); hot != "pulsar-broker-0" {
		t.Errorf("the first broker is %q, not the hot one", hot)
	}
	s.reads("It is safe to restart a broker")
	s.reads("Utilization history")
	s.reads("Estimated duration")
	s.reads("x its fair share") // the log has the plan
	s.picture("now")
	s.button("Approve the plan")
	s.reads("bundles moved with")
	get(
		s,
		"wait until the cluster is even",
		chromedp.Poll[bool](
			`parseFloat(document.querySelector(".card strong")?.textContent) < 1.25`,
			chromedp.WithPollingTimeout(patience),
		),
	)

	s.click(`//a[contains(., "bundles moved with")]`)
	bundle := s.text(`.detail .wide tbody tr td:first-child a`)
	s.reads("its fair share when this was planned")
	s.picture("decision")
	get(s, "catch what is saved",
		chromedp.Evaluate[string](`URL.createObjectURL = file => (file.text().then(t => { window.saved = t }), "#/decisions")`+
			`; "ready"`))
	s.button("Save as HTML")
	get(s, "read what was saved",
		chromedp.Poll[bool](fmt.Sprintf(`window.saved?.includes(%q) && !window.saved.includes("<script")`, bundle),
			chromedp.WithPollingTimeout(patience)))
	s.click(`//*[contains(@class, "wide")]//tbody/tr[1]/td[1]//a`)
	s.reads("History")
	s.reads(bundle + " moved from")
	s.reads(" ago, from pulsar-broker-")
	s.reads("It is in cooldown until")

	s.button("Pause moves")
	s.do("say why", chromedp.SendKeys(`#reason`, `<b>lunch</b>`+kb.Enter))
	s.reads("All moves are paused until you resume")
	s.open("#/now")
	s.reads("Paused: <b>lunch</b>.") // as text, not as markup
	s.button("Resume moves")
	s.reads("Resumed; it was paused")

	s.open("#/brokers/pulsar-broker-4:8080")
	s.reads("Placement policies")
	s.button("Drain")
	s.reads("would go to 5 other brokers")
	s.do("say why", chromedp.SendKeys(`#reason`, "a new disk"), chromedp.Click(`#ask-do`))
	s.reads("a new disk")
	s.reads(", 0 B/s,") // bundles of pulsar/system may stay
	s.button("End the drain")
	s.reads("can receive bundles again")

	s.open("#/bundles")
	hot := s.text(`.rows td:first-child a`)
	s.click(`//button[@aria-label="Move ` + hot + `"]`)
	s.reads("Destination broker")
	s.picture("move")
	s.do("say why", chromedp.SendKeys(`#reason`, "it is hot"), chromedp.Click(`#ask-do`))
	s.reads(hot + " moved from pulsar-broker-")
	s.reads(" ago, from pulsar-broker-")
	get(s, "find why a bundle is held", chromedp.Poll[bool](
		`!!document.querySelector('.rows td[title*="its cooldown is "]')`, chromedp.WithPollingTimeout(patience)))
	s.picture("bundles")

	s.open("#/bundles/" + url.PathEscape(bundle))
	s.button("Split")
	s.reads("A split cannot be undone.")
	s.do("say why", chromedp.SendKeys(`#reason`, "it is large"+kb.Enter))
	s.reads("This bundle was split into ")
	s.click(`//span[starts-with(., "This bundle was split into")]/a[2]`)
	s.reads("On pulsar-broker-")

	s.open("#/now")
	s.reads("It is safe to restart a broker: all 6 are registered")
}

// inScheme makes the browser want light or dark pages.
func inScheme(scheme string) chromedp.Action[chromedp.Void] {
	return func(ctx context.Context, t *chromedp.Target) (v chromedp.Void, err error) {
		_, err = cdp.Call(ctx, t, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
		return v, err
	}
}

// picture writes what is seen, where pictures are wanted.
func (s *seat) picture(name string) {
	if *pictures == "" {
		return
	}
	png := get(s, "take a picture", chromedp.CaptureScreenshot())
	if err := os.WriteFile(filepath.Join(*pictures, name+".png"), png, 0o644); err != nil {
		s.Error(err)
	}
}

// axe fetches axe-core: it is no part of this repository.
func axe(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), "npm", "pack", "--silent", "axe-core@4")
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		skipOutsideCI(t, "cannot fetch axe-core: npm pack: %v %s", err, out)
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.tgz"))
	if err != nil || len(files) != 1 {
		t.Fatalf("npm pack made %v, %v", files, err)
	}
	file, err := os.Open(files[0])
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	for in := tar.NewReader(unzipped); ; {
		header, err := in.Next()
		if err != nil {
			t.Fatalf("axe.min.js in %s: %v", files[0], err)
		}
		if header.Name == "package/axe.min.js" {
			script, err := io.ReadAll(in)
			if err != nil {
				t.Fatal(err)
			}
			return string(script)
		}
	}
}
