//go:build integration

package integration

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	defaults "github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/integration/harness"
	conn "github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/alerts"
)

// asSpeaker makes the tests' own binary a process that posts what it reads, a trouble a line, if it is its turn. Its
// arguments are the cluster's addresses and the webhook's.
const asSpeaker = "TEST_AS_SPEAKER"

func speak() {
	logger := slog.New(slog.NewTextHandler(os.Stderr, nil))
	c, err := conn.To(context.Background(), conn.Options{Logger: logger, Layers: []defaults.Layer{
		conn.Given(map[string]string{"webServiceUrl": os.Args[1], "serviceUrl": os.Args[2]}, "test")}})
	if err != nil {
		logger.Error("connect", "error", err)
		os.Exit(1)
	}
	turn, lines := c.Speaker(), bufio.NewScanner(os.Stdin)
	hook := &alerts.Webhook{URL: os.Args[3], Client: http.DefaultClient, Logger: logger,
		Turn: func(ctx context.Context) error {
			err := turn(ctx)
			logger.Info("asked", "mine", err == nil, "error", err)
			return err
		}}
	next := make(chan struct{})
	close(next)
	err = hook.Run(context.Background(), func() (status.Now, <-chan struct{}) {
		if !lines.Scan() {
			os.Exit(0)
		}
		review := status.Condition{Kind: status.KindReview,
			Subjects: []status.Subject{{Name: lines.Text(), Text: lines.Text()}}}
		return status.Now{Mode: "advise", At: time.Now().UnixMilli(), Conditions: []status.Condition{review}}, next
	})
	logger.Error("the webhook ended", "error", err)
	os.Exit(1)
}

// Where nobody leads, one of two processes tells what both see. When it is killed the other one does.
func TestOneOfTwoSpeaks(t *testing.T) {
	c := pool.Get(t, evenExtensible())
	posted := make(chan string, 100)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var message struct{ Text string }
		if err := json.NewDecoder(r.Body).Decode(&message); err != nil {
			t.Error(err)
		}
		posted <- message.Text
	}))
	defer server.Close()
	var speakers [2]*program
	var lines [2]io.Writer
	for i := range speakers {
		cmd := exec.Command(os.Args[0], c.AdminURL(), c.ServiceURL(), server.URL)
		cmd.Env = append(environment(), asSpeaker+"=1")
		in, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		speakers[i], lines[i] = begin(t, cmd), in
		fmt.Fprintln(in, "both see it")
	}
	for _, p := range speakers {
		p.says(t, "msg=asked", time.Minute)
	}
	has := func(i int) bool {
		_, stderr := speakers[i].text()
		return strings.Contains(stderr, "mine=true")
	}
	if has(0) == has(1) {
		t.Fatalf("it is the turn of the first: %v, of the second: %v", has(0), has(1))
	}
	if text := <-posted; !strings.Contains(text, "both see it") {
		t.Errorf("the message is %q", text)
	}
	speaker, other := 0, 1
	if has(1) {
		speaker, other = 1, 0
	}
	if err := speakers[speaker].cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	<-speakers[speaker].done
	n := 0
	harness.Eventually(t, time.Minute, "the other one speaks", func(context.Context) error {
		n++
		fmt.Fprintf(lines[other], "trouble %d\n", n) // each is told once
		select {
		case text := <-posted:
			if !strings.Contains(text, "trouble") {
				t.Errorf("a second message says %q", text)
			}
			return nil
		case <-time.After(time.Second):
			return fmt.Errorf("nothing was posted after %d troubles", n)
		}
	})
}
