package check

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestUnit: systemd finds nothing wrong with the units.
func TestUnit(t *testing.T) {
	verify, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("there is no systemd here")
	}
	program, err := os.Executable() // Ballast itself is not installed here
	if err != nil {
		t.Fatal(err)
	}
	args, dir := []string{"verify"}, t.TempDir()
	for _, name := range []string{"ballast.service", "ballast-watchdog.service", "ballast-watchdog.timer"} {
		unit, err := os.ReadFile("../systemd/" + name)
		if err != nil {
			t.Fatal(err)
		}
		here := strings.ReplaceAll(string(unit), "/usr/local/bin/ballast", program)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(here), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, filepath.Join(dir, name))
	}
	if out, err := exec.Command(verify, args...).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("%v\n%s", err, out)
	}
}
