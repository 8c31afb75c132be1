package alerts

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/util/expiry"
)

// Webhook posts messages in the form that Slack, Mattermost and others take.
type Webhook struct {
	URL    string
	Client *http.Client
	Logger *slog.Logger
	// Turn is asked where nobody leads: of several processes one has it, the others get an error with NotHolder.
	Turn func(context.Context) error
	// Recording returns why this process's recording is failing, or nil. It may be nil.
	Recording func() error
	// Incidents returns those that have changed in this process since the last call. It may be nil.
	Incidents func() []*incident.Incident

	recordingFailed bool
	credentials     map[string]expiry.Stage // announced, by name
	announced       map[string]announced    // by incident

	pending []string      // alerts not yet delivered, oldest first
	next    time.Time     // earliest time of the next request
	backoff time.Duration // after the last failure; 0 after a success
}

// Run tells what needs a person until ctx ends.
func (w *Webhook) Run(ctx context.Context, latest Latest) error {
	m := Memory{}
	for {
		now, changed := latest()
		texts, again := m.Messages(&now, time.Now())
		texts = append(texts, w.incidentReports(now.Cluster)...)
		if len(texts) > 0 && !leads(&now) && !w.hasTurn(ctx) {
			texts = nil
		}
		w.deliver(ctx, slices.Concat(w.credentialAlerts(&now), texts, w.recordingAlerts(now.Cluster)))
		if again == 0 || again > time.Minute {
			again = time.Minute // a cluster of which nothing is seen any more changes nothing here
		}
		if len(w.pending) > 0 {
			again = min(again, time.Until(w.next))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		case <-time.After(again):
		}
	}
}

// hasTurn says whether this process tells what all see. Where nobody can say who has the turn, all do: twice is better
// than never.
func (w *Webhook) hasTurn(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var other interface{ NotHolder() bool }
	return !errors.As(w.Turn(ctx), &other)
}

const (
	timeout       = 10 * time.Second
	minInterval   = time.Second // Slack's rate limit
	maxBackoff    = time.Minute
	maxRetryAfter = time.Hour
	maxMessage    = 3500 // bytes of alerts that are combined into one message
	maxPending    = 1000 // alerts
)

// Post makes one attempt to post a message about a cluster, and logs a failure.
func (w *Webhook) Post(ctx context.Context, cluster, text string) {
	w.deliver(ctx, []string{"Pulsar cluster " + cluster + ": " + text})
}

// deliver queues alerts and, if a request is due, posts the oldest ones as one message. They stay queued until the
// receiver accepts them or rejects them permanently.
func (w *Webhook) deliver(ctx context.Context, texts []string) {
	for _, text := range texts {
		w.pending = append(w.pending, chatLine(text))
	}
	for ; len(w.pending) > maxPending; w.pending = w.pending[1:] {
		w.Logger.Warn("alert dropped: the webhook queue is full", "text", w.pending[0])
	}
	if len(w.pending) == 0 || time.Now().Before(w.next) {
		return
	}
	text, n := w.pending[0], 1
	for ; n < len(w.pending) && len(text)+len(w.pending[n]) < maxMessage; n++ {
		text += "\n" + w.pending[n]
	}
	body, _ := json.Marshal(map[string]string{"text": text}) // strings always encode
	final, err := w.post(ctx, body)
	if err != nil && ctx.Err() == nil {
		w.Logger.Warn("alert not delivered", "text", text, "retry", !final, "error", err)
	}
	if final {
		w.pending, w.backoff = w.pending[n:], 0
	} else {
		w.backoff = min(max(2*w.backoff, minInterval), maxBackoff)
	}
	w.postpone(max(w.backoff, minInterval))
}

// postpone makes the next request wait at least d.
func (w *Webhook) postpone(d time.Duration) {
	if at := time.Now().Add(min(d, maxRetryAfter)); at.After(w.next) {
		w.next = at
	}
}

// post sends one message and reports whether the result is final. Errors never contain the URL, which is a secret.
func (w *Webhook) post(ctx context.Context, body []byte) (final bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, w.URL, bytes.NewReader(body))
	if err != nil {
		return true, errors.New("ballastWebhookUrl is not a valid URL")
	}
	r.Header.Set("Content-Type", "application/json")
	answer, err := w.Client.Do(r)
	if err != nil {
		if failed := (*url.Error)(nil); errors.As(err, &failed) {
			err = failed.Err
		}
		return false, fmt.Errorf("ballastWebhookUrl: %w", err)
	}
	defer answer.Body.Close()
	if answer.StatusCode/100 == 2 {
		return true, nil
	}
	if seconds, err := strconv.ParseInt(answer.Header.Get("Retry-After"), 10, 32); err == nil {
		w.postpone(time.Duration(seconds) * time.Second)
	} else if at, err := http.ParseTime(answer.Header.Get("Retry-After")); err == nil {
		w.postpone(time.Until(at))
	}
	temporary := answer.StatusCode >= 500 || answer.StatusCode == http.StatusTooManyRequests ||
		answer.StatusCode == http.StatusRequestTimeout
	return !temporary, fmt.Errorf("ballastWebhookUrl returned %s", answer.Status)
}
