package webclient

import (
	"context"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// maxRetryAfter caps the pause that a server can ask for.
const maxRetryAfter = time.Minute

// throttle pauses all requests to a host that has answered 429.
type throttle struct {
	mu    sync.Mutex
	until map[string]time.Time // by host:port
}

// pause starts a pause as long as a Retry-After header says (seconds or a date), and at least as long as least.
func (t *throttle) pause(host, retryAfter string, least time.Duration) {
	var asked time.Duration
	if seconds, err := strconv.ParseInt(retryAfter, 10, 32); err == nil {
		asked = time.Duration(seconds) * time.Second
	} else if date, err := http.ParseTime(retryAfter); err == nil {
		asked = time.Until(date)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.until == nil {
		t.until = map[string]time.Time{}
	}
	if until := time.Now().Add(max(least, min(asked, maxRetryAfter))); until.After(t.until[host]) {
		t.until[host] = until
	}
}

// paused reports whether requests to a host have to wait.
func (t *throttle) paused(host string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !time.Now().After(t.until[host])
}

// wait waits for the end of a host's pause. It returns false if ctx ends first.
func (t *throttle) wait(ctx context.Context, host string) bool {
	t.mu.Lock()
	left := time.Until(t.until[host])
	if left <= 0 {
		delete(t.until, host)
	}
	t.mu.Unlock()
	if left <= 0 {
		return true
	}
	select {
	case <-time.After(left):
		return true
	case <-ctx.Done():
		return false
	}
}

// Throttled reports whether the server rejected the request with 429.
func (e *Error) Throttled() bool { return e.Status == http.StatusTooManyRequests }
