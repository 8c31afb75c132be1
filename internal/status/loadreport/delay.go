package loadreport

import (
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// Delay is how long a broker takes to answer, and how long its clients wait.
type Delay struct {
	State  balance.DelayState `json:"state,omitempty"` // suspected, waiting or catching-up; empty if there is no delay
	Probe  float64            `json:"probeMillis"`
	Usual  float64            `json:"usualProbeMillis,omitempty"`
	Wait   float64            `json:"waitMillis"`       // 0 unless the delay is confirmed
	Shared bool               `json:"shared,omitempty"` // other brokers share the delay, so moves would not help

	// Cause is why clients wait: link, cpu, storage, application or unknown. Evidence is what blames the broker.
	Cause    loadstate.Cause    `json:"cause,omitempty"`
	Evidence loadstate.Evidence `json:"evidence,omitempty"`
	// Topics wait for a reason of their application's own, and Text says so in a sentence.
	Topics []string `json:"topics,omitempty"`
	Text   string   `json:"text,omitempty"`
}

// Confirmed reports whether the broker's clients are waiting. d may be nil.
func (d *Delay) Confirmed() bool { return d != nil && balance.Delay{State: d.State}.Confirmed() }

// The resources that can have an observed limit.
const (
	LimitOfCPU     = "CPU"
	LimitOfNetwork = "network"
)

// ObservedLimit is the usage at which clients had to wait, which replaces the limit that a broker reports.
type ObservedLimit struct {
	Kind     loadstate.LimitKind `json:"kind"`
	Resource string              `json:"resource"`           // LimitOfCPU or LimitOfNetwork
	Value    float64             `json:"value"`              // cores, or bit/s
	Reported float64             `json:"reported,omitempty"` // likewise; 0 if the broker reports none
	Until    int64               `json:"until"`              // Unix ms when it expires
	Verified bool                `json:"verified,omitempty"` // a relief has confirmed it

	At     int64  `json:"at,omitempty"`     // Unix ms when it was observed
	From   string `json:"from,omitempty"`   // id of the broker that it is presumed from; "" = it is the broker's own
	Origin string `json:"origin,omitempty"` // where it came from and when it ends, in sentences
}

// Explained returns the limit with its Origin.
func (l ObservedLimit) Explained() *ObservedLimit {
	clock := func(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04 UTC") }
	switch {
	case l.From != "":
		l.Origin = fmt.Sprintf("It reports the same capacity as %s, whose clients waited at %s.", l.From, clock(l.At))
	case l.Verified:
		l.Origin = fmt.Sprintf("It carried that much when its clients waited at %s, and they recovered with less.",
			clock(l.At))
	default:
		l.Origin = fmt.Sprintf("Its clients waited at %s, and the relief is not verified yet.", clock(l.At))
	}
	l.Origin += " The limit ends by " + clock(l.Until) + "."
	return &l
}

// Amount formats a value of the limit's resource, such as "480 Mbit/s".
func (l *ObservedLimit) Amount(value float64) string {
	switch {
	case l.Resource == LimitOfCPU:
		return fmt.Sprintf("%.1f cores", value)
	case value >= 999.5e6:
		return fmt.Sprintf("%.3g Gbit/s", value/1e9)
	}
	return fmt.Sprintf("%.3g Mbit/s", value/1e6)
}
