package admin

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

func TestATurnAfterTheDeadlineIsATimeout(t *testing.T) {
	spent := rate.NewLimiter(rate.Every(time.Hour), 1)
	spent.Allow()
	c := &Client{limiters: map[string]*rate.Limiter{"": spent}}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err := c.bulkReader("")(ctx, "read a policy", webclient.Request{})
	if !errors.Is(err, webclient.Timeout) || strings.Contains(err.Error(), "rate:") {
		t.Errorf("the error is %v, want a timeout", err)
	}
}
