package advise

import (
	"strings"
)

// MultiPhaseKey is the broker setting under which an Extensible transfer closes the topics before it disconnects their
// clients.
const MultiPhaseKey = "loadBalancerMultiPhaseBundleUnload"

// LeaksWrites reports whether an Extensible broker's transfers leave writes pending on its clients' connections for
// good, given its version and its value of MultiPhaseKey. Pulsar 3.0 has no such transfers.
func LeaksWrites(version, multiPhase string) bool {
	return multiPhase == "true" && !CompletedWrites.In(version)
}

// MixesListeners reports whether a broker can answer a client's lookup with another listener's address, given its
// version and its advertisedListeners. It merges concurrent lookups of an unowned bundle, whatever their listener.
func MixesListeners(version, listeners string) bool {
	names := map[string]bool{}
	for listener := range strings.SplitSeq(listeners, ",") {
		if name, _, ok := strings.Cut(listener, ":"); ok {
			names[strings.TrimSpace(name)] = true
		}
	}
	return len(names) > 1 && !SeparateListeners.In(version)
}
