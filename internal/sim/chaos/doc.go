// Package chaos runs the program that ships on a simulated cluster under random faults, and judges it by the
// simulator's truth. Only its own tests use it; CONTRIBUTING.md has the commands.
//
// # One run
//
// [Draw] turns a seed into a [Schedule], which is plain data: a cluster and some events. [Play] runs it. First a
// leader and a standby govern the cluster in a synctest bubble. They come from connect.To, as those of "ballast run"
// do, and only their network is simulated. Then three control runs have the same events without Ballast. All leave
// one trace, and every promise is a list of pure checks of it. [Shrink] reduces a schedule that breaks one.
//
// To add a kind of event, add an entry to clusterKinds or topicKinds. Only written schedules have segmentKinds. To add
// a promise or a check, write a function of a trace, add it to checks, and add a trace in which it fires to forgeries.
//
// # The budget of Harmless
//
// A relief moves waiting clients to calm brokers, and two runs of Pulsar alone differ by their latencies. Harmless is
// therefore a budget against three control runs, each with its own latencies and draws:
//
//   - Backlogs add up to at most 1.25 times the message-seconds of the worst control run, plus those of one average
//     topic that stops for 10s and catches up in 10s. Reconnects of up to 2s and consumers' own lag do not count.
//   - A topic that waits for over 2s in no control run never waits for 60s.
//
// A control run begins every event with the traced run's placement, so a placement that only makes a later fault worse
// is not held against Ballast. These numbers are fixed: a run that exceeds them is a fault of Ballast.
//
// # What the other checks tolerate
//
//   - Safe: the audit of package drive also covers flapping brokers, and topics that a running broker fails to serve.
//     No schedule has those. An evacuation may break anti-affinity if no broker avoids that. A starved broker need not
//     be asked about its fragile topics, so one may leave it if no earlier check has found it.
//   - Helpful: a minute in which any other event begins is not judged.
//   - Truthful: a gate is wrong if the drain has not fitted for the two minutes that reports need to show that. Only
//     the verdict "balanced" is judged during a delay, and no other text. Shown traffic must be within 10% of some
//     minute that the statistics can cover, once no client has waited and no event has changed the cluster for two
//     minutes. A broker that is shown as not reporting, or whose bundles have changed within 10s, is not judged.
//   - Calm: departed names are sought in the keys of maps, except in those of keptOnPurpose.
//   - Accountable: the incident of a lost broker need not cover an overload in which no client waits.
//
// # Repeatability
//
// The seed decides the cluster, the events, the engine's draws and every latency. It does not decide the order of maps
// or of goroutines that are ready at the same instant, so two runs of a schedule can differ in detail.
//
// # Where the simulation differs from Pulsar
//
// Traffic is a fluid of equal messages, with one subscription per topic. The topics of a bundle have equal parts of it
// and wait alike, so a runaway topic is always alone in its bundle. CPU is linear in traffic and has no noise, except
// with [Cluster.RealCPU], whose noise leaves the capacity as it is. Reading a backlog costs no more than reading new
// messages. Producers hold any number of messages, and never give up or resend. All clients of a bundle reconnect
// together, with a backoff that has no jitter. The only fragile topics are those with a rival producer, and an unload
// does not really fence one.
//
// A stuck topic shows in its statistics alone: its broker's load stays as it is, nobody catches up afterwards, and its
// clients are back at once after an unload. Only the consumers that do not follow a move, and the look-alikes, leave a
// real backlog. A topic that does not load fails its requests at once. No connection is paused for good.
//
// A scalable topic has one queue subscription, and no streams or checkpoint consumers. A segment has its own backlog.
// A split takes no time, and the wait of the messages that producers still hold begins again with it. Pulsar merges
// quiet segments, but splits none. Empty bundles have owners.
//
// A starved broker answers slowly, but unloads and loads topics at its usual speed, and keeps its session. No session
// expires during an outage of the metadata store. A Modular unload reaches any registered destination that it names.
// There are no transactions, partitioned topics, zones, TLS or Kubernetes.
//
// Ballast's topics are never compacted. An instance notices at once that it has lost a topic's owner, and is back as
// soon as the topic is. A write that has timed out never takes effect later. The instances serve no dashboard, and
// a standby tracks incidents without the leader's plan, but with the time of its every cycle. The restart gate is asked
// about the leader's snapshots, without the fresh health checks of the command.
package chaos
