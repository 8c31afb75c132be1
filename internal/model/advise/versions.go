package advise

import (
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/util/semver"
)

// Change is something that Ballast depends on, and that only some releases of Pulsar have.
type Change struct {
	What string
	// Since has the first release with it of each minor line, in order. The last one stands for all later lines too.
	Since    []string
	Evidence string
}

// The changes. What a broker's configuration shows is detected there instead, because vendors backport.
var (
	QuietMissingNamespaces = Change{"A request about a missing namespace is not logged as an error",
		[]string{"4.0.7", "4.2.0"}, "Source: `Namespaces.getPolicies`"}
	Exclusions = Change{"Modular's shedder can [exclude namespaces](transactions.md#pulsars-shedder)",
		[]string{"4.0.11", "4.1.0"}, "Source: `" + ExclusionsKey + "`"}
	SeparateListeners = Change{"Concurrent lookups [keep their listeners](#several-listeners-on-modular-and-simple)",
		[]string{"4.0.13", "4.2.4"}, "Source: `NamespaceService`"}
	HintsPerBundle = Change{"An unload's [destination](transactions.md#rollouts) applies to its own namespace only",
		[]string{"4.2.4"}, "Source: `ModularLoadManagerWrapper`; 4.0.7 lacks it, and releases between are unchecked"}
	CompletedWrites = Change{"Transfers [complete pending writes](#paused-connections)",
		[]string{"4.0.14", "4.2.5"}, "Source: `PersistentTopic`; the fault was reproduced on 4.2.4"}
	Defaults5 = Change{"AvgShedder and 32 bundles per namespace are the defaults",
		[]string{"5.0.0"}, "Configuration of 5.0.1 brokers"}
	PortPatterns = Change{"An isolation pattern with a colon matches a broker's `host:port`",
		[]string{"5.0.1"}, "Source: `LoadManagerShared`"}

	// Changes is the table in docs/compatibility.md.
	Changes = []Change{QuietMissingNamespaces, Exclusions, SeparateListeners, HintsPerBundle, CompletedWrites, Defaults5,
		PortPatterns}
)

// In reports whether a version is known to have the change. A vendor's build counts as the release that its number
// begins with.
func (c Change) In(version string) bool {
	release, first := semver.Release(version), c.Since[len(c.Since)-1]
	if i := slices.IndexFunc(c.Since, func(since string) bool { return SameLine(release, since) }); i >= 0 {
		first = c.Since[i]
	}
	return semver.Compare(release, first, false) >= 0
}

// Releases lists the first releases with the change, as in "4.0.14 and 4.2.5".
func (c Change) Releases() string { return strings.Join(c.Since, " and ") }

// SameLine reports whether a version is a patch release of the same minor line as a release.
func SameLine(version, release string) bool {
	line, _, _ := strings.CutLast(release, ".")
	return strings.HasPrefix(version, line+".")
}
