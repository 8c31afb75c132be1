// Package brokerwatch is what the leader knows of each broker beyond its load reports.
//
// Brokers renew their statistics once a minute, and report nothing about waiting clients. The leader therefore keeps
// one watch on each run of a broker. A watch has one list of the broker's topics, and takes one step at a time:
//
//  1. It probes the admin API and, after a sign of delay, the client port. No answer is a reading too.
//  2. It reads the queues of a few followed topics in turn, or of all of them if the broker is suspected.
//  3. It reads the CPU time and the rates of a few topics, or of a sample if those predict overload or clients wait.
//
// The reads of a step form its window, in which a topic is requested at most once. The two large responses, the topic
// list and the CPU time, are awaited only briefly and otherwise join a later step, so they never hold up a probe.
//
// A watch draws no conclusion. It publishes on topics.DelayProbes, topics.CPUReadings and topics.TrafficSamples, and
// every process, leader or standby, fills its snapshots from the table views of those topics. Package delay and the
// load model judge them. Their verdict returns through Watcher.Judged as the broker's cluster.Condition, by which the
// admin client admits the requests of all its callers. It withholds routine requests from a stalled or failing broker,
// because they would delay its unloads. At log level debug, a watch logs its raw readings as "probed a broker".
//
// Steps run in the background. An observation starts those that are due and waits for them only briefly, so a sick
// broker delays neither the leader nor the watches of its peers.
//
// Beside each watch, a sweeper lists all of the broker's topics just after it has renewed their statistics, reads those
// that package stuck suspects, and publishes what that confirms on topics.Sweeps. It draws on the watch's budget.
//
// Health checks and scrapes of metrics cost a broker too much for every step, and moves need them at a given moment. A
// HealthMonitor runs them on demand.
//
// # Other requests
//
// docs/design.md lists the frequent and costly requests to brokers. This package and others also make these:
//
//   - Pulsar's leader, the isolation policies and the failure domains every 30s, and the configuration every 10m.
//   - Each namespace's anti-affinity group and bundle list once, and then those of 15 namespaces a minute.
//   - One read of the metadata store with each health check.
//   - The statistics of up to three culprits, once per statistics update on an overloaded or delayed broker.
//   - The statistics and internal statistics of a topic that may be stuck, every 10s while its symptom stands.
//   - On Extensible, from each instance: the statistics of the service unit state channel every 5s, and a check of the
//     witnesses of a crash every minute.
//   - On Extensible, the topic statistics and metrics of a broker once per statistics update, while the load topics
//     lack it or some of its bundles.
//   - On Modular and Simple, the transaction state of topics before a move and daily, once a transaction has begun.
package brokerwatch
