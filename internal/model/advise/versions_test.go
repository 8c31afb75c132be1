package advise

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestChangesGoByPatchRelease(t *testing.T) {
	for version, want := range map[string][2]bool{"": {}, "3.0.7": {}, "4.0.13": {}, "4.0.14": {true, false}, "4.1.3": {},
		"4.2.4": {}, "4.2.5.1-vendor": {true, false}, "5.0.0": {true, false}, "5.0.1": {true, true}, "5.1.0": {true, true}} {
		if got := [2]bool{CompletedWrites.In(version), PortPatterns.In(version)}; got != want {
			t.Errorf("%q has completed writes and port patterns: %v, want %v", version, got, want)
		}
	}
}

func TestManualHasTheTableOfChanges(t *testing.T) {
	table := "| Change | From | Evidence |\n|---|---|---|\n"
	for _, c := range Changes {
		table += fmt.Sprintf("| %s | %s | %s |\n", c.What, c.Releases(), c.Evidence)
	}
	page, err := os.ReadFile("../../../docs/compatibility.md")
	if err != nil || !strings.Contains(string(page), table+"\n") {
		t.Errorf("%v; docs/compatibility.md must have this table:\n%s", err, table)
	}
}
