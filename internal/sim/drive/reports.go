package drive

import (
	"context"
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/pulsar/reporter"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/modular"
	"github.com/ballast-lb/ballast/simple"
)

// reading is how often the load reports of a Modular or Simple cluster are read.
const reading = 5 * time.Second

// reported are the views of a Modular or Simple cluster together with the reporter that feeds them: one round whenever
// it is due.
type reported struct {
	*source.Reported
	e        *simulate.Embedded
	reporter *reporter.Reporter
	next     time.Time
}

func (o Options) reported(e *simulate.Embedded, version string, kind simulate.Kind) *reported {
	class := modular.Class
	if kind == simulate.Simple {
		class = simple.Class
	}
	history := source.NewHistory(source.HistoryOptions{Log: e.Log(), Keep: true, Stepwise: true, Logger: o.Logger,
		Interval: time.Duration(o.Settings.LoadBalancerResourceQuotaUpdateIntervalMinutes) * time.Minute})
	return &reported{
		Reported: source.NewReported(source.ReportedOptions{Cluster: e, Log: e.Log(), History: history, Settings: o.Settings,
			Version: version,
			Class:   class, Stale: 3*reading + 10*time.Second, Derived: o.Derived, Stepwise: true, Now: e.Now,
			Logger: o.Logger}),
		e: e,
		reporter: reporter.New(reporter.Options{Cluster: e, Log: e.Log(), Settings: o.Settings, Version: version, Clock: e,
			Interval: reading, Reuse: reporter.Reuse(new(settings.Ballast), o.Settings),
			Concurrent: 1, Logger: o.Logger}),
	}
}

// CatchUp reads the reports when that is due and takes in what is on the log.
func (v *reported) CatchUp(ctx context.Context) error {
	if now := v.e.Now(); !now.Before(v.next) {
		v.next = now.Add(reading)
		if _, err := v.reporter.Poll(ctx, now); err != nil && ctx.Err() != nil {
			return fmt.Errorf("read the load reports: %w", err)
		}
	}
	return v.Reported.CatchUp(ctx)
}

// attempts is how often a bundle is unloaded for one decision.
const attempts = 3
