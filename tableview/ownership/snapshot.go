package ownership

import (
	"iter"
	"strings"

	"github.com/tidwall/btree/v2"
)

// Snapshot is who owned what at one moment. It never changes and may be read by many goroutines.
// All sequences are in the order of names.
type Snapshot struct {
	Applied int64 // messages that were applied until then, ignored ones included
	Last    ID    // id of the last of them

	records    *btree.Map[string, *Record]
	inFlight   *btree.Map[string, *Record]
	owned      *btree.Map[string, string] // owned key to bundle
	owners     *btree.Map[string, int]
	unreadable *btree.Map[string, string]
}

// ownedKey is the key of a bundle among those of its owner; no broker id has a zero byte.
func ownedKey(broker, bundle string) string { return broker + "\x00" + bundle }

// Len is the number of bundles that have a record.
func (s *Snapshot) Len() int { return s.records.Len() }

// Get returns the record of a bundle. It is shared and must not be changed.
func (s *Snapshot) Get(bundle string) (*Record, bool) { return s.records.Lookup(bundle) }

// All are all bundles with their records.
func (s *Snapshot) All() iter.Seq2[string, *Record] { return s.records.All() }

// Namespace are the bundles of one namespace with their records.
func (s *Snapshot) Namespace(namespace string) iter.Seq2[string, *Record] {
	prefix := namespace + "/"
	return func(yield func(string, *Record) bool) {
		for bundle, record := range s.records.Ascend(prefix) {
			if !strings.HasPrefix(bundle, prefix) || !yield(bundle, record) {
				return
			}
		}
	}
}

// InFlight are the bundles that are Assigning, Releasing or Splitting, with their records.
func (s *Snapshot) InFlight() iter.Seq2[string, *Record] { return s.inFlight.All() }

// InFlightCount is how many bundles are on their way.
func (s *Snapshot) InFlightCount() int { return s.inFlight.Len() }

// Owned are the bundles that a broker serves: those that it owns, and those that it is splitting.
func (s *Snapshot) Owned(broker string) iter.Seq[string] {
	prefix := ownedKey(broker, "")
	return func(yield func(string) bool) {
		for key, bundle := range s.owned.Ascend(prefix) {
			if !strings.HasPrefix(key, prefix) || !yield(bundle) {
				return
			}
		}
	}
}

// Owners are the brokers that serve bundles, with how many.
func (s *Snapshot) Owners() iter.Seq2[string, int] { return s.owners.All() }

// Unreadable are the bundles whose newest message could not be read, and why. Nothing may be decided about them.
func (s *Snapshot) Unreadable() iter.Seq2[string, string] { return s.unreadable.All() }

// IsUnreadable says why the newest message of a bundle could not be read; false if it could.
func (s *Snapshot) IsUnreadable(bundle string) (why string, yes bool) {
	return s.unreadable.Lookup(bundle)
}
