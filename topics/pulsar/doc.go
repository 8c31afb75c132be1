// Package pulsar is the event log on a real Pulsar cluster, over pulsar-client-go v0.21.0.
//
// What that library does not do well by itself is worked around here. Tests named TestLibrary... fail when it does:
//
//   - When it reconnects, it tells nobody, and may lose what waited inside it. Its log says so, and a new reader or
//     consumer is opened where things stand: see lineClosed and persistent. For the case that its words change or a
//     reader falls silent, the topic's last message is asked for from time to time,
//     and a new reader opened if nothing comes.
//   - On non-persistent topics, where all ids are 0:0, it takes messages for duplicates of acknowledged ones. So
//     nothing is ever acknowledged there, and no Reader is used: see consumerSource.
//   - It gives the places of messages that compaction took out of a batch as empty
//     messages without a key: see persistent.take.
//   - Its JSON schema rewrites the definition, which a broker would keep as a new version: see exactSchema.
//   - It omits the schema's version from a message outside a batch: see publisher.versioned.
//   - Waiting for an exclusive producer cannot be given up, and a producer that is closed while it reconnects comes up
//     all the same: see Log.publisher and publisher.linger.
package pulsar
