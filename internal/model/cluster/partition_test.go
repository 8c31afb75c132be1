package cluster

import "testing"

func TestOnlyAnIndexMakesAPartition(t *testing.T) {
	for name, want := range map[string]struct {
		topic string
		index int
	}{
		"orders-partition-12":            {"orders", 12},
		"orders-partition-1-partition-0": {"orders-partition-1", 0},
		"orders":                         {},
		"orders-partition-":              {},
		"orders-partition--1":            {},
		"orders-partition-keys":          {},
		"orders-partition-0-audit-DLQ":   {},
	} {
		if topic, index := CutPartition(name); topic != want.topic || index != want.index {
			t.Errorf("%s is partition %d of %q, want %+v", name, index, topic, want)
		}
	}
}
