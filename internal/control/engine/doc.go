// Package engine decides what a Ballast process does: which bundles move, when, and how it answers an operator. It is
// a state machine without I/O, so that a run can be recorded and replayed exactly. [Engine.Step] takes the time and one
// [Event] (an observation, a command, the outcome of a move, a tick) and returns [Effects] (store these records, start
// these moves, observe again). Package leader executes them and delivers the next event.
//
// # One cycle
//
// The inputs of a cycle are an observation of the cluster ([Looked]), the [State] and the [Options].
//
//  1. When a cycle is due, a step requests an observation. The engine adds what it knows to the snapshot: probations,
//     move costs and pinned namespaces. If the observation is frozen, which means unfit to act on, nothing is planned.
//  2. The planners add decisions in order of priority: the bundles of dead brokers (orphans.go), drains (drain.go),
//     failing brokers (evacuation.go), brokers that clients cannot reach (probation.go), stuck topics (stuck.go), and
//     then the strategy's moves (rebalance.go) and splits (split.go). Balancing is deferred, or limited to the relief
//     of overload, during maintenance, an outage or a delay, and while earlier moves are queued (interim.go).
//  3. Package guard allows or blocks each decision. Only the bundles of dead brokers bypass it.
//  4. A plan record stores the plan and the verdict. In govern mode, it also puts the allowed decisions into the queue,
//     or holds the automatic ones for approval (review.go). An unchanged cycle is rarely stored (checkpoint.go).
//  5. After every event, the queue starts the tasks that can start (queue.go), each with an intent record. A task can
//     wait for concurrency, the rate limit, headroom on its destination (headroom.go) or a canary (canary.go).
//  6. The mover reports each outcome ([Ended]). Its record ends the task, and updates the cooldowns and probations.
//
// # Invariants
//
//   - Steps are deterministic: the same options, times and events give the same effects.
//   - The log is written ahead. A move's intent is in Effects.Store of the step that starts it, and the caller stores
//     that first.
//   - The queue, the moves in flight, the drains, the pause and the plan awaiting approval change only through records.
//     [Replay] applies the same records, so the next leader continues where this one stopped.
//   - A leader follows an inherited move to its outcome. It queues the move again only if the earlier request had no
//     effect and can no longer have one.
//   - Only govern mode starts moves, and a bundle has at most one in flight.
//   - The maps and slices of State are never changed in place.
//
// # Terms
//
//   - A look is an observation of the cluster.
//   - A one-shot command is a CLI command that reads the leader's state from the log (oneshot.go).
//   - Ordered decisions are those of drains and manual operations. All others are automatic.
//   - A relief is a move off a broker that is overloaded, about to be, or making its clients wait (a delay).
//   - A drain has a deadline if its pod is terminating, because the broker then stops whether it is empty or not.
//   - Ballast is blind while it has no usable load data. If that lasts, it can fall back to Pulsar's own shedding.
//
// # Known limits
//
//   - A relief waits for the decision log, which the saturated broker may own.
//   - Moves in flight are not recalled, so a broker that lacks CPU for 20s can be evacuated just as it recovers.
//   - An evacuation does not wait for the clients of earlier moves, which can leave a Go consumer disconnected.
//   - An orphan that fits nowhere else goes to a broker that has served no clients yet, without a canary. If they
//     cannot reach it, they wait until a canary has shown that.
//   - After a leader's crash, the strategy's memory can be ten minutes old.
package engine
