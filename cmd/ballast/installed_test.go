package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestInstalledSettingsAreTheLastResort(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"ballast.conf": "webServiceUrl=http://prod:8080\ntokenFile=/prod.token\n",
		"own.conf": "ballastMode=advise\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		installed string
		args      []string
		used      bool
	}{
		{"ballast.conf", nil, true},
		{"absent.conf", nil, false},
		{"ballast.conf", []string{"-s", "http://test:8080"}, false},
		{"ballast.conf", []string{"-c", filepath.Join(dir, "own.conf")}, false},
	} {
		var out strings.Builder
		root := newRoot(&app{stdout: &out, stderr: &out, installed: filepath.Join(dir, c.installed)})
		root.SetArgs(append([]string{"config", "--offline", "--changed", "-o", "json"}, c.args...))
		if err := root.Execute(); err != nil || strings.Contains(out.String(), "prod") != c.used {
			t.Errorf("%s %v: %v\n%s", c.installed, c.args, err, out.String())
		}
	}
}

func TestHelpStartsWithTheFirstSteps(t *testing.T) {
	stdout, _, _ := ballast(t, nil, "--help")
	if !strings.Contains(stdout, "Get started:\n  demo ") || !strings.Contains(stdout, " conformance") {
		t.Errorf("ballast --help:\n%s", stdout)
	}
	for _, args := range []string{"options", "options --help", "help options"} {
		if stdout, _, _ := ballast(t, nil, strings.Fields(args)...); !strings.Contains(stdout, "--admin-service-url") {
			t.Errorf("ballast %s lists no flags:\n%s", args, stdout)
		}
	}
}

func TestHelpNamesBooleanFlagsAlone(t *testing.T) {
	for command, flag := range map[string]string{"options": "--tls-allow-insecure ", "drain": "--execute "} {
		if stdout, _, _ := ballast(t, nil, command, "--help"); !strings.Contains(stdout, flag+"  ") {
			t.Errorf("ballast %s --help lacks %q:\n%s", command, flag, stdout)
		}
	}
}
