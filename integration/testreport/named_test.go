package main

import (
	"strings"
	"testing"
)

func TestOneGroupIsSelectedByName(t *testing.T) {
	if got, err := named(verify, "outages", ""); err != nil || len(got) != 1 || got[0].run() != "^TestOutages$" {
		t.Errorf("got %v, %v", got, err)
	}
	if _, err := named(verify, "Outage", ""); err == nil || !strings.Contains(err.Error(), `"Outages"`) {
		t.Errorf("an unknown name gives %v, want the valid ones", err)
	}
	if _, err := named(verify, "Outages", "TestView"); err == nil {
		t.Error("GROUP is ignored beside RUN")
	}
}
