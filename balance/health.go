package balance

import (
	"fmt"
	"strings"
	"time"
)

// SlowAnswer is the delay of its admin API from which a broker receives no bundles. It can still shed them.
const SlowAnswer = 5 * time.Second

// Health is the evidence that a broker should receive no bundles. The zero value is a healthy or unchecked broker.
type Health struct {
	// CheckError is the error of its last health check; "" = it passed, or was not checked.
	CheckError string
	// SlowAdminAPI means that its admin API takes longer than SlowAnswer.
	SlowAdminAPI bool
	// Probation is set while it receives nothing because of what happened to a bundle that it received.
	Probation Probation
}

// Probation bars a broker that may pass its health check. The zero value is none.
type Probation struct {
	Bundle string // that it received
	Until  int64  // Unix ms
	// Unreachable means that it loaded the bundle's topics, but their clients could not reach it.
	Unreachable bool
	// Failing means that it was evacuated. Bundle is then one that left it.
	Failing bool
}

// IsZero reports whether there is no probation.
func (p Probation) IsZero() bool { return p == Probation{} }

// String describes the probation and what ends it.
func (p Probation) String() string {
	what := "it did not serve %s after a move, and"
	switch {
	case p.Unreachable:
		what = "the clients of %s could not connect to it after a move, and it"
	case p.Failing:
		what = "it was failing, so %s was evacuated from it, and it"
	}
	return fmt.Sprintf(what+" receives nothing until %s, its restart or ballast resume",
		p.Bundle, time.UnixMilli(p.Until).UTC().Format("2006-01-02 15:04:05 UTC"))
}

// slowAdminAPI begins the Unhealthy of a slow broker. Recordings without Health hold it, so it must not change.
const slowAdminAPI = "its admin API takes more than"

// IsZero reports whether nothing speaks against the broker.
func (h Health) IsZero() bool { return h == Health{} }

// String describes the most severe fault, or is "" if there is none.
func (h Health) String() string {
	switch {
	case h.CheckError != "":
		return h.CheckError
	case !h.Probation.IsZero():
		return h.Probation.String()
	case h.SlowAdminAPI:
		return fmt.Sprintf("%s %v to answer", slowAdminAPI, SlowAnswer)
	}
	return ""
}

// CurrentHealth returns Health. If that is zero, it interprets Unhealthy, which is all that older recordings and
// library callers set.
func (b *Broker) CurrentHealth() Health {
	switch {
	case !b.Health.IsZero():
		return b.Health
	case strings.HasPrefix(b.Unhealthy, slowAdminAPI):
		return Health{SlowAdminAPI: true}
	}
	return Health{CheckError: b.Unhealthy}
}

// SetHealth sets Health, and Unhealthy to its description.
func (b *Broker) SetHealth(h Health) { b.Health, b.Unhealthy = h, h.String() }
