package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/settings"
)

func TestStrictConfigFailsOnErrorsOnly(t *testing.T) {
	for text, want := range map[string]struct {
		says string
		code int
	}{
		"":                    {"error CAPACITY_OVERRIDES", 1},
		`{"*": {"cpu": 8}}`:   {"warning CAPACITY_OVERRIDES", 0},
		`{"*": {"cpu": 800}}`: {"ballastCapacityOverridesFile", 0},
	} {
		file := filepath.Join(t.TempDir(), "overrides.yaml")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		args := []string{"config", "--offline", "--changed", "--set", "ballastCapacityOverridesFile=" + file}
		if out, _, code := ballast(t, nil, args...); code != 0 || !strings.Contains(out, want.says) {
			t.Errorf("%q: exit code %d, want 0 and %q in:\n%s", text, code, want.says, out)
		}
		if _, _, code := ballast(t, nil, append(args, "--strict")...); code != want.code {
			t.Errorf("%q: exit code %d with --strict, want %d", text, code, want.code)
		}
	}
}

func TestPulsar5sDefaultsAreNoChanges(t *testing.T) {
	key, _ := settings.Lookup("loadBalancerDistributeBundlesEvenlyEnabled")
	values := []settings.Value{{Key: key, Text: "false", Origin: settings.OriginCluster}}
	for version, want := range map[string]int{"4.2.4": 1, "5.0.1": 0} {
		if changed := given(values, version); len(changed) != want {
			t.Errorf("on %s, the changes are %v, want %d", version, changed, want)
		}
	}
}
