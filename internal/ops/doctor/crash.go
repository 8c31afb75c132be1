package doctor

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
)

// How long a broker's crash interrupts its clients. Their backoff keeps growing, so they can wait for three session
// timeouts. Extensible brokers wait for their leader with the same backoff, which adds a fourth.
var (
	CrashReassigned = plan.Code{ID: "CRASH_REASSIGNED",
		Template: "with --take-over, a crashed follower interrupts its clients for about 5s to 15s, because Ballast " +
			"reassigns its bundles; a crash of Pulsar's leader does so for {session:ms} to {longest:ms}, and a lost host " +
			"also until their keep-alive fails"}
	CrashLeftToPulsar = plan.Code{ID: "CRASH_LEFT_TO_PULSAR",
		Template: "a crashed broker interrupts its clients for about {session:ms} to {longest:ms}, because Pulsar " +
			"waits for its metadata session to expire, and a lost host also until their keep-alive fails; Ballast cannot " +
			"shorten that: {why}"}
)

// CrashFacts say what follows a broker's crash.
type CrashFacts struct {
	Config   map[string]string // a broker's runtime configuration
	Obstacle string            // why Ballast cannot reassign its bundles; "" = it can
}

// shortSession is the recommended session timeout in ms. It ends before a default client's retry at about 26s.
const shortSession = 15_000

// session returns the key of the brokers' session timeout, and its ms. As in Pulsar, the deprecated key wins if it is
// positive.
func (f *CrashFacts) session() (key string, millis int) {
	const pulsarDefault = 30_000
	for _, key = range []string{"zooKeeperSessionTimeoutMillis", "metadataStoreSessionTimeoutMillis"} {
		if millis, err := strconv.Atoi(f.Config[key]); err == nil && millis > 0 {
			return key, millis
		}
	}
	return key, pulsarDefault
}

func (c *checker) crash() {
	if c.Crash == nil {
		return
	}
	key, millis := c.Crash.session()
	extensible := strings.Contains(c.Crash.Config["loadManagerClassName"], "Extensible")
	session, longest := plan.N("session", millis), plan.N("longest", 3*millis)
	if extensible {
		longest = plan.N("longest", 4*millis)
	}
	why := CrashReassigned.Because(session, longest)
	if c.Crash.Obstacle != "" {
		why = CrashLeftToPulsar.Because(session, longest, plan.S("why", c.Crash.Obstacle))
	}
	advice := "give clients a keep-alive interval of 10s, a connection timeout of 3s and a maximum backoff of 5s"
	if millis > shortSession {
		advice += fmt.Sprintf("; set %s=%d in broker.conf, unless brokers or the metadata store can pause for 10s, "+
			"which could then end a live broker's session", key, shortSession)
	}
	if extensible { // the runtime configuration does not show whether it is set
		advice += "; limit the backoff of the brokers' own clients with brokerClient_maxBackoffIntervalNanos=2000000000"
	}
	c.add(Ownership, OK, "", why, advice) // every cluster has this finding, so it must not raise the severity
}
