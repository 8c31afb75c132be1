//go:build integration

package integration

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// loggingReadings are the arguments with which Ballast logs the raw readings of its probes.
var loggingReadings = settings("ballastLogLevel=debug", "ballastLogFormat=json")

// keepReadings writes the raw readings in a log, if it has any, to readings.jsonl.gz in a directory. With the
// recording, they are the input of TestDelaysInRecordings in internal/sim/replay.
func keepReadings(t *testing.T, log, dir string) {
	var lines bytes.Buffer
	for line := range strings.Lines(log) {
		var entry struct{ Broker, Readings string }
		if json.Unmarshal([]byte(line), &entry) == nil && strings.HasPrefix(entry.Readings, "[") {
			fmt.Fprintf(&lines, "{\"broker\":%q,\"readings\":%s}\n", entry.Broker, entry.Readings)
		}
	}
	if lines.Len() == 0 {
		return
	}
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err := lines.WriteTo(z)
	err = errors.Join(err, z.Close(), os.WriteFile(filepath.Join(dir, "readings.jsonl.gz"), packed.Bytes(), 0o644))
	if err != nil {
		t.Errorf("keeping the raw readings: %v", err)
	}
}
