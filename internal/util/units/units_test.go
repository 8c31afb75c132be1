package units

import "testing"

func TestSentence(t *testing.T) {
	for text, want := range map[string]string{
		"the bundle moved 60000 ms ago, it rests for 600000 ms":            "the bundle moved 1m ago, it rests for 10m",
		"std 0.25731 > target 0.05: 3131153 + 1947212 of 25050148 bytes/s": "std 0.257 > target 0.05: 3.1 + 1.9 of 25.1 MB/s",
		"40000000 bytes/s are selected, 32333333 have to leave":            "40 MB/s are selected, 32.3 MB/s have to leave",
		"4 of 4 selected bundles leave 1 brokers":                          "4 of 4 selected bundles leave 1 broker",
		"1 brokers are registered, 3 are wanted":                           "1 broker is registered, 3 are wanted",
		"1 quiet bundles; 1 namespaces have none":                          "1 quiet bundle; 1 namespace has none",
		"21 brokers, 1 cycles":                                             "21 brokers, 1 cycle",
		"10.244.100.101:8080 owns t/n/0x40000000_0x80000000 since 90 s": "10.244.100.101:8080 owns " +
			"t/n/0x40000000_0x80000000 since 1m30s",
		"broker-1.2345 of 4.2.4 took 250 ms and 5000000 bytes/s": "broker-1.2345 of 4.2.4 took 250ms and 5 MB/s",
		"average usage 0.8 >= 0.426667 of all + 0.1, 900 bytes/s have to go": "average usage 0.8 >= 0.427 of all + 0.1, " +
			"900 B/s have to go",
	} {
		if got := Sentence(text); got != want {
			t.Errorf("%s\nis  %s\nnot %s", text, got, want)
		}
	}
	for x, want := range map[float64]string{0: "0 B/s", 999: "999 B/s", 999_900: "1 MB/s", 5_123_456: "5.1 MB/s",
		123_456_789: "123 MB/s", 2e9: "2 GB/s"} {
		if got := Rate(x); got != want {
			t.Errorf("%v is %s, not %s", x, got, want)
		}
	}
}
