// Package loadstate defines what the load model measures and remembers. It has no logic; see package loadmodel.
//
// Recordings, the decision log and Ballast's own topics store these types as JSON. A field that is no longer set
// stays, so that they open whole, and its name never gets another meaning.
package loadstate
