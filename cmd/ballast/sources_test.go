package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestClusterIsChosenAsPulsarctlDoes(t *testing.T) {
	t.Parallel()
	file := func(name, text string) string {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	contexts := "PULSARCONFIG=" + file("config", "contexts: {a: {admin-service-url: 'http://ctx:1'}}\ncurrent-context: a")
	conf := "PULSAR_CLIENT_CONF=" + file("client.conf", "webServiceUrl=http://conf:1\nauthPlugin=token\nauthParams=x")
	for _, c := range []struct {
		variable, flags, host string
		plugin                bool
	}{
		{"", "", "ctx", false},
		{conf, "", "conf", true},
		{conf, "--token y", "conf", false},
		{conf, "--context a", "ctx", false},
		{conf, "-s http://flag:1", "flag", false},
		{"PULSAR_CLIENT_FROM_ENV=true", "", "env", false},
	} {
		stdout, stderr, _ := ballast(t, []string{contexts, "webServiceUrl=http://env:1", c.variable},
			strings.Fields("config --offline --changed "+c.flags)...)
		if !strings.Contains(stdout, "http://"+c.host) || strings.Contains(stdout, "authPlugin") != c.plugin {
			t.Errorf("%s %s: %s%s", c.variable, c.flags, stdout, stderr)
		}
	}
}

func TestMistakesDoNotPrintSecrets(t *testing.T) {
	t.Parallel()
	for _, flags := range []string{"--set token:hunter2", "--set tokn=hunter2", "--key-file data:,hunter2",
		"--token-file eyJ.hunter2", "-s me:hunter2@a:1", "-s http://me:hunter2@a:1", "--context a -s http://me:hunter2@a:1",
		"--service-url pulsar://me:hunter2@a:1", "--token hunter2 --set token=x", "--set ballastWebhookUrl=hunter2",
		"--auth-params hunter2"} {
		stdout, stderr, _ := ballast(t, nil, strings.Fields("config --offline --changed "+flags)...)
		if stdout+stderr == "" || strings.Contains(stdout+stderr, "hunter2") {
			t.Errorf("%s: %s%s", flags, stdout, stderr)
		}
	}
}
