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
	"time"
)

// Webhook posts messages in the form that Slack, Mattermost and others take.
type Webhook struct {
	URL    string
	Client *http.Client
	Logger *slog.Logger
	// Turn is asked where nobody leads: of several processes one has it, the others get an error with NotHolder.
	Turn func(context.Context) error
}

// Run tells what needs a person until ctx ends.
func (w *Webhook) Run(ctx context.Context, latest Latest) error {
	m := Memory{}
	for {
		now, changed := latest()
		texts, again := m.Messages(&now, time.Now())
		if len(texts) > 0 && !leads(&now) && !w.hasTurn(ctx) {
			texts = nil
		}
		for _, text := range texts {
			if err := w.say(ctx, text); err != nil && ctx.Err() == nil {
				w.Logger.Warn("nobody was told", "text", text, "error", err)
			}
		}
		if again == 0 || again > time.Minute {
			again = time.Minute // a cluster of which nothing is seen any more changes nothing here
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
	tries   = 4
	timeout = 10 * time.Second
)

// say posts a message, a few times if it does not arrive. Errors never hold the address: it is a secret.
func (w *Webhook) say(ctx context.Context, text string) error {
	body, err := json.Marshal(map[string]string{"text": text})
	if err != nil {
		return err
	}
	for try := 1; ; try++ {
		final, err := w.post(ctx, body)
		if err == nil || final || try == tries {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Duration(try) * time.Second):
		}
	}
}

// post says whether another try is of no use.
func (w *Webhook) post(ctx context.Context, body []byte) (final bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, w.URL, bytes.NewReader(body))
	if err != nil {
		return true, errors.New("ballastWebhookUrl is no address")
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
	return answer.StatusCode/100 == 4 && answer.StatusCode != http.StatusTooManyRequests,
		fmt.Errorf("ballastWebhookUrl answers %s", answer.Status)
}
