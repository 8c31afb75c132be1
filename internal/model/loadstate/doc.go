// Package loadstate defines what the load model measures and remembers. It has no logic; see package loadmodel.
//
// Recordings, the decision log and Ballast's own topics store these types as JSON. A field may be removed, but its name
// must never get another meaning.
package loadstate
