package check

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

const alertTests = "../monitoring/alerts_test.yaml"

func TestAlertRules(t *testing.T) {
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool is not installed: run deploy/ci/prepare.sh")
	}
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", alertTests).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestEveryAlertHasATest(t *testing.T) {
	tests, err := os.ReadFile(alertTests)
	if err != nil {
		t.Fatal(err)
	}
	for where := range queries(t) {
		if name, ok := strings.CutPrefix(where, "alert "); ok && !strings.Contains(string(tests), "alertname: "+name+"\n") {
			t.Errorf("%s has no test in %s", name, alertTests)
		}
	}
}
