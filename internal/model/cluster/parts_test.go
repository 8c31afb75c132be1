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

func TestPartsBelongToTheirTopic(t *testing.T) {
	for name, want := range map[string][2]string{
		"persistent://t/n/a-partition-3":          {"persistent://t/n/a", "3"},
		"segment://t/n/a/8000-ffff-12":            {"topic://t/n/a", "8000-ffff-12"},
		"segment://t/n/a-partition-1/0000-ffff-0": {"topic://t/n/a-partition-1", "0000-ffff-0"},
		"topic://t/n/a":                           {"topic://t/n/a", ""},
		"persistent://t/n/0000-ffff-0":            {"persistent://t/n/0000-ffff-0", ""},
	} {
		if got := [2]string{WholeTopic(name), PartName(name)}; got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	for _, name := range []string{"segment://t/n/0000-ffff-0", "segment://t/n/a/0-ffff-0", "segment://t/n/a/0000-ffff-0x",
		"segment://t/n/a/0000-10000-0", "segment://"} {
		if s, ok := ParseSegment(name); ok {
			t.Errorf("%s is the segment %v", name, s)
		}
	}
}
