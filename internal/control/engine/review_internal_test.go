package engine

import (
	"strings"
	"testing"
)

func TestAWithdrawnReviewNamesOnlyTheBrokersThatChanged(t *testing.T) {
	for now, want := range map[string]string{
		"a":       "b, c left the cluster",
		"a b c d": "d joined the cluster",
		"a c d":   "b left the cluster, and d joined the cluster",
	} {
		if got := registryChange([]string{"a", "b", "c"}, strings.Fields(now)); got != want {
			t.Errorf("%s: got %q, want %q", now, got, want)
		}
	}
}
