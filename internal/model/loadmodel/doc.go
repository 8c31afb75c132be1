// Package loadmodel is Ballast's only definition of broker load. It is pure.
//
// # The model
//
// Pulsar reports the usage of brokers and the traffic of bundles, but not what a bundle uses. To predict a move, the
// model gives traffic a price in each resource: CPU, inbound and outbound bandwidth. The price is the same on all
// brokers, and whatever else a broker reports is its fixed usage, which stays when bundles leave.
//
//	usage       = fixed + Cost(traffic)
//	utilization = max over resources of weight * usage / capacity
//	load        = the same maximum, counting only client traffic and the host's background CPU
//	share       = load / the load of every broker if traffic were divided perfectly
//	imbalance   = the largest share
//
// Utilization says whether a broker is overloaded. Load is what Ballast balances: it leaves out system topics and the
// noise in CPU readings. Traffic is booked on a bundle's current owner, so a move shows at once.
//
// A broker's capacity is what it reports, a limit is what it was observed to serve, and the threshold is the
// utilization above which it is overloaded. A report comes from a broker, and a sample from its topics' counters.
// A relief is the moves that are to end a delay or an overload. A catch-up is the time in which clients that have
// waited send or read their backlog.
//
// [Reconcile] judges the reports once per snapshot, and returns a History with all that has been learned. A [Tracker]
// carries that to the next snapshot. [Scale] holds the resulting prices and capacities, and [Model] applies them to the
// bundles. Brokers and bundles are indexes into the snapshot.
//
// # Two views
//
// A Model is the expected view, which plans and displays use. [Model.Upper] is for predictions that must not be too
// low: drains, the restart gate, what-if and the number of brokers. Both have the same prices.
//
// # Demand
//
// A bundle's traffic in the model is its demand: what its clients ask for. It is measured by its statistics, which
// cover a minute, and by samples, which cover seconds. Both show only what was served. That is less than the demand
// while clients wait or are cut off, and more while they catch up. Three invariants hold here. Package evidence has
// the fourth, that good news needs evidence:
//
// 1. Load never outlives its cause. A bundle's demand is at most its newest statistics, unless its clients waited while
// those were measured. Statistics of a catch-up are an upper bound, so they count only if they show less. Only a
// symptom says that clients wait, so moving a bundle renews no belief. A bundle without topics has no traffic.
//
// Samples are held to less. Statistics that partly predate a surge average it with calmer times, so they bound its
// sample only in proportion. A quiet sample can be a pause in bursty traffic, so it lowers the demand only where an
// earlier sample has set it, or where a relief needs a destination's headroom.
//
// 2. A delay never changes the price of traffic. Reports that can cover one are set aside. The write quorum stands in
// only for a price that has not been measured.
//
// 3. History does not decide the present, apart from learned limits. Two minutes after clients last waited, no bundle
// has more than its statistics or a later sample show. It can have less for longer: clients can take ReconnectTime to
// return after an outage, and their backlog then looks like growth. A sample or a new delay shows a surge meanwhile.
//
// Forecasts and the upper view can be higher, and are not shown as present load.
//
// # Stages
//
// Each stage of Reconcile needs the results of those before it.
//
//  1. Moves: which brokers' reports predate their bundles, and which have been handed a backlog (moves.go).
//  2. Symptoms: whose clients wait or catch up (catchup.go).
//  3. Statistics: which are credible, and show demand. Others leave it as it was (readings.go).
//  4. Samples: they show a surge sooner than statistics do (sample.go), against the latest CPU readings (cpu.go).
//  5. Fullness: whether the traffic has outgrown most brokers, which explains their delays (full.go).
//  6. Delays: the demand and the backlog of waiting clients (demand.go), the episode (delay.go), and the limit.
//  7. Prices: only now is it known which traffic the usage belongs to, so the averages learn from it for the next time.
//
// # The NIC price
//
// A byte from a producer enters the NIC once, and leaves once for each bookie of the write quorum. A byte for a
// consumer leaves once. That is the starting price. The real one differs with protocol overhead, namespaces' own
// quorums and non-persistent topics, but it is nearly constant.
//
// One report cannot show it, because a broker measures its NIC and its traffic on separate timers. After any change,
// the two belong to different minutes. The price is therefore fitted from sums over about 15 minutes, in which that
// offset hardly matters. Each report is one of these:
//
//	distorted  It can cover a catch-up, and is ignored.
//	agreeing   The sums predict its usage from its traffic. It is added to them.
//	outlier    They do not. It is set aside, and dropped when a report agrees again.
//
// Outliers that outlast any offset show a real change, such as a backup on the host, and replace that broker's sums.
// The price comes from the median broker, so such a change becomes that broker's fixed usage.
//
// Sums that lack inbound bytes are not credible. The traffic and the write quorum then stand in for them.
//
// A reported overload waits for none of this. What the model lacks to explain it is added at once, as the surplus.
//
// # The CPU price
//
// A broker's CPU is a fixed cost, plus a price for bytes and for entries (price.go) that follows one-minute averages
// (averages.go). It is neither constant nor linear, so readings of the process anchor each broker's estimate (cpu.go,
// estimate.go). A lasting difference from its peers is attributed to bundles or to the host (attribution.go).
//
// # Capacity
//
// A broker's capacity is what it reports or an operator states (capacity.go), unless its clients have had to wait at
// less. What it served then is its observed limit (limits.go), which similar brokers are presumed to share
// (presumed.go).
//
// # Known limits
//
//   - If quiet bundles surge on a broker with many others, the sample can miss them. The relief then moves too many
//     bundles, and its limit is too low until the broker's next reports.
//   - CPU that the bundles do not explain can wait for the next statistics, which left a mock broker overloaded for
//     95s.
//   - A bundle that surges to most of a broker's CPU can be underestimated and moved whole. In simulation, that
//     overloaded its destination for 10s to 35s, until other bundles had left it.
//   - Light traffic has a bounded CPU price. Where it costs more, the first plans underestimate what they move.
//   - If one broker of a filling cluster is relieved onto the others, their delays count as a catch-up at first.
//   - The demand of a bundle that surges on a full link is unknown, so its move can overload the destination too.
package loadmodel
