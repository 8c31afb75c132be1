// Package reassign finds dead Extensible brokers and writes the events that give their bundles to others.
//
// Ownership on Extensible is an event log, the service unit state channel. Each event of a bundle has a version, and
// all readers ignore an event whose version is taken. Pulsar's leader forces a dead broker's bundles to others once
// its metadata session has expired. A Watch confirms the death within seconds instead, and a Writer publishes the same
// event, so whichever of the two is first decides.
package reassign

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/util/semver"
)

// testedVersions have passed the real crash tests. Their later patch releases are accepted too.
var testedVersions = []string{"4.0.7", "4.2.4", "5.0.1"}

// CheckVersion returns an error unless Ballast writes ownership on a version of Pulsar. A vendor's build counts as the
// release that its number begins with.
func CheckVersion(version string) error {
	release := semver.Release(version)
	if slices.ContainsFunc(testedVersions, func(tested string) bool {
		return advise.SameLine(release, tested) && semver.Compare(release, tested, false) >= 0
	}) {
		return nil
	}
	return fmt.Errorf("writing ownership is not tested on Pulsar %s, only on %s", version,
		strings.Join(testedVersions, ", "))
}

// MostDead is how many of a cluster's brokers can count as dead at a time. More suggest a shared cause.
func MostDead(brokers int) int { return max(1, brokers/3) }
