package configfile

import (
	"strings"
	"testing"
)

func TestOverridesInAnotherUnitWarn(t *testing.T) {
	for text, want := range map[string]string{
		`"*": {cpu: 8}`:                       `"*": cpu 8 means 0.08 cores; did you mean 800, for 8 cores?`,
		`{"a:1": {cpu: 16}, "b:1": {cpu: 4}}`: `"a:1" and 1 other broker: cpu 16 means 0.16 cores`,
		`"*": {bandwidthIn: 2.5}`:             "did you mean 2500000, for 2.5 Gbit/s?",
		`"*": {bandwidthOut: 10000}`:          "10000 means 10 Mbit/s; did you mean 10000000, for 10000 Mbit/s?",
		`"*": {bandwidthIn: 1e10}`:            "means 10000 Gbit/s; did you mean 10000000,",
		`"*": {memory: 16}`:                   "did you mean 16384, for 16 GiB?",
		`"*": {directMemory: 8589934592}`:     "did you mean 8192,",
		"# nothing yet\n":                     "has no entries",
		`{}`:                                  "",
		`"*": {cpu: 50, memory: 4096, bandwidthIn: 100000, bandwidthOut: 100000000}`: "",
	} {
		o, err := ReadOverrides(write(t, "x.yaml", text))
		got := strings.Join(o.Warnings, "\n")
		if err != nil || !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestEmptyOverridesAreRefused(t *testing.T) {
	for _, name := range []string{"x.json", "x.yaml"} {
		for _, text := range []string{"", "\ufeff \r\n"} {
			if _, err := ReadOverrides(write(t, name, text)); err == nil || !strings.Contains(err.Error(), "is empty") {
				t.Errorf("%s with %q: %v", name, text, err)
			}
		}
	}
}

func TestALimitWithoutAValueIsNamed(t *testing.T) {
	o, err := parseOverrides("x.yaml", "b1:8080:\n  cpu:\n  memory: 4096\n")
	if err != nil || len(o.Warnings) != 1 || o.Warnings[0] != "b1:8080: cpu has no value, so the reported limit applies" {
		t.Errorf("got %q and %v", o.Warnings, err)
	}
}
