// Package delay finds out whether a broker's clients are waiting, and why. It is pure.
//
// Clients wait for many reasons, and moving bundles cures only one of them: a broker that is at its capacity. A broker
// is therefore blamed only on evidence about that broker, and never because no other cause was found. A subscription
// that gets no messages at all is stalled, and is no such evidence unless its traffic has grown.
//
// Readings pass through three stages:
//
//   - A Meter turns one broker's raw probes and topic counters into DelayReadings. It draws no conclusion, except
//     that a sign of delay is worth a closer look. Messages that Pulsar holds on purpose are left out here.
//   - Judge compares the latest readings of all brokers, and names the cause of each wait. It has no memory.
//   - Next advances a broker's Episode, which is the only state of a delay. It says when the broker sheds bundles,
//     and whether that has helped.
//
// The load model takes it from there: it lowers the capacity of a broker that is to shed, so that the strategy sees an
// ordinary overload.
//
// cause.go has the evidence for each cause in order of precedence, and episode.go has the states and their deadlines.
//
// # Known limits
//
//   - After a storage outage or a restart, the confirmation of a delay can wait for the broker's next statistics.
//   - On a link that drops packets without queueing them, a delay cannot be confirmed if only consumers without
//     permits or one small application wait.
//   - A broker whose admin API answers nothing is not evacuated while its client port is prompt, or cannot be probed.
//   - While the new owners of a lost broker's bundles are unknown, every broker gets their 30s to work off a backlog.
package delay
