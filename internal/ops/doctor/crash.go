package doctor

import (
	"strconv"

	"github.com/ballast-lb/ballast/balance/plan"
)

// How long a broker's crash interrupts its clients. Their backoff keeps growing, so they can wait up to three times as
// long as their bundles have no owner.
var (
	CrashReassigned = plan.Code{ID: "CRASH_REASSIGNED",
		Template: "with --take-over, a crashed follower interrupts its clients for about 5s to 15s, because Ballast " +
			"reassigns its bundles; a lost host or a crash of Pulsar's leader does so for {session:ms} to {longest:ms}"}
	CrashLeftToPulsar = plan.Code{ID: "CRASH_LEFT_TO_PULSAR",
		Template: "a crashed broker interrupts its clients for about {session:ms} to {longest:ms}, because Pulsar " +
			"waits for its metadata session to expire; Ballast cannot shorten that: {why}"}
)

// CrashFacts say what follows a broker's crash.
type CrashFacts struct {
	Config   map[string]string // a broker's runtime configuration
	Obstacle string            // why Ballast cannot reassign its bundles; "" = it can
}

// sessionMillis returns the brokers' session timeout. As in Pulsar, the deprecated key wins if it is positive.
func (f *CrashFacts) sessionMillis() int {
	const pulsarDefault = 30_000
	for _, key := range []string{"zooKeeperSessionTimeoutMillis", "metadataStoreSessionTimeoutMillis"} {
		if millis, err := strconv.Atoi(f.Config[key]); err == nil && millis > 0 {
			return millis
		}
	}
	return pulsarDefault
}

func (c *checker) crash() {
	if c.Crash == nil {
		return
	}
	millis := c.Crash.sessionMillis()
	session, longest := plan.N("session", millis), plan.N("longest", 3*millis)
	why := CrashReassigned.Because(session, longest)
	if c.Crash.Obstacle != "" {
		why = CrashLeftToPulsar.Because(session, longest, plan.S("why", c.Crash.Obstacle))
	}
	c.add(Ownership, OK, "", why, "") // every cluster has this finding, so it must not raise the severity
}
