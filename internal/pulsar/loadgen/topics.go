package loadgen

import (
	"fmt"

	"github.com/ballast-lb/ballast/topics/event"
)

// TopicsIn returns n topic names, each the prefix and a number, that Pulsar hashes into the range. It fails if the
// range is too narrow to find them.
func TopicsIn(prefix string, keys event.Range, n int) ([]string, error) {
	const attempts = 1 << 22
	var names []string
	for i := 0; len(names) < n; i++ {
		if i == attempts {
			return nil, fmt.Errorf("cannot find %d topic names in the narrow range %s", n, keys)
		}
		if name := fmt.Sprint(prefix, i); keys.Contains(event.TopicHash(name)) {
			names = append(names, name)
		}
	}
	return names, nil
}
