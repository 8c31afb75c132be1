package webclient

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/internal/util/fetch"
)

const (
	// Patience is the longest that a read waits for one address before it also asks another.
	Patience = 3 * time.Second
	// quickPatience is that wait for the first address of a Quick request. It doubles with each further address.
	quickPatience = 750 * time.Millisecond
	// mostOthers is how many addresses are asked besides those that were given.
	mostOthers = 3
)

// ErrAbandoned is the cause of an *Error with which Options.Intercept gives a read up. The read still goes to the other
// addresses, but is not repeated.
var ErrAbandoned = errors.New("the read was given up")

// Prefer makes an address the first to be asked, until another one answers sooner.
func (c *Client) Prefer(at *url.URL) { c.answered.Store(at) }

// candidates are whom to ask, in order: who answered last, the addresses that were given, then some of the others.
func (c *Client) candidates(ctx context.Context) []*url.URL {
	var out []*url.URL
	add := func(at *url.URL) {
		if at != nil && !slices.ContainsFunc(out, func(x *url.URL) bool { return x.Host == at.Host }) {
			out = append(out, at)
		}
	}
	add(c.answered.Load())
	for _, at := range c.Given {
		add(at)
	}
	if c.Options.Others == nil {
		return out
	}
	given := len(out)
	for at := range c.Options.Others(ctx) {
		if add(at); len(out) == given+mostOthers {
			break
		}
	}
	return out
}

// writeOnce sends a change to the first address that can be reached.
func (c *Client) writeOnce(ctx context.Context, op string, timeout time.Duration, r Request) error {
	all := c.candidates(ctx)
	var failed *Error
	for i, at := range all {
		failed = c.once(ctx, op, false, timeout, at, r)
		switch {
		case failed == nil:
			c.Prefer(at)
			return nil
		case failed.Throttled() || ctx.Err() != nil: // trying the next broker would only spread an overload
			return failed
		case !failed.unsent:
			if failed.Temporary {
				c.Prefer(all[(i+1)%len(all)])
			}
			return failed
		}
	}
	return failed
}

// patience is how long the address at position i is asked before the next one is asked too.
func (r Request) patience(i int) time.Duration {
	switch {
	case r.Method != "" && r.Method != http.MethodGet: // a duplicate of a change can arrive after a later change
		return Patience
	case !r.Quick:
		i++
	}
	return min(quickPatience<<min(i, 2), Patience)
}

// readAnywhere asks one address after the other, without giving up on a slow one, and takes the first answer. It
// reports whether trying again may help.
func (c *Client) readAnywhere(ctx context.Context, op string, timeout time.Duration, r Request) (_ error, again bool) {
	all := c.candidates(ctx)
	twice := len(all) == 1 && r.Quick && c.answered.Load() == nil
	if twice { // if it is slow: behind a load balancer, a second connection can reach another broker
		all = append(all, all[0])
	}
	type attempt struct {
		failed *Error
		header http.Header
		sentOn url.URL
	}
	attempts := make([]attempt, len(all))
	accept := firstOnly(r.Accept)
	final := fetch.Hedge(ctx, len(all), r.patience, func(ctx context.Context, i int) bool {
		if i > 0 && c.throttle.paused(all[0].Host) { // it is not slow, and the others would be overloaded next
			return false
		}
		a, own := &attempts[i], r
		own.Accept, own.Header = accept, &a.header
		if r.SentOn != nil {
			own.SentOn = &a.sentOn
		}
		a.failed = c.once(ctx, op, true, timeout, all[i], own)
		return a.failed == nil || a.failed.final() || twice && i == 0
	})
	if final < 0 {
		var told *Error
		for _, a := range attempts {
			if a.failed != nil && (told == nil || told.unsent) { // an answer says more than a failure to connect
				told = a.failed
			}
			again = again || a.failed != nil && a.failed.Temporary && !errors.Is(a.failed, ErrAbandoned)
		}
		return told, again && ctx.Err() == nil
	}
	a := attempts[final]
	if a.failed != nil {
		if a.failed.Status != 0 && !a.failed.Temporary {
			c.Prefer(all[final])
		}
		return a.failed, a.failed.Temporary && !a.failed.Throttled()
	}
	c.Prefer(all[final])
	if r.Header != nil {
		*r.Header = a.header
	}
	if r.SentOn != nil {
		*r.SentOn = a.sentOn
	}
	return nil, false
}

// final reports whether a failed read should not go to another address: every broker would answer the same, or it
// would only spread an overload.
func (e *Error) final() bool {
	return e.Throttled() || !e.unsent && !e.Temporary && e.Kind != BadAnswer
}

var errOvertaken = AnswerError("another address answered first")

// firstOnly lets concurrent attempts share an Accept function. It gets complete answers only, one at a time, and none
// after it has accepted one.
func firstOnly(accept func(io.Reader) error) func(io.Reader) error {
	if accept == nil {
		return nil
	}
	var mu sync.Mutex
	accepted := false
	return func(body io.Reader) error {
		data, err := io.ReadAll(body)
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		if accepted {
			return errOvertaken
		}
		err = accept(bytes.NewReader(data))
		accepted = err == nil
		return err
	}
}
