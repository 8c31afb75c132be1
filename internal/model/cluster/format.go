package cluster

import (
	"encoding/json"
	"fmt"
)

// NewerFormatError reports a record that a newer release of Ballast wrote. A process that meets one must not lead.
type NewerFormatError struct {
	Topic     string
	Version   int // of the record
	Supported int // the highest version that this release reads
}

// Error names the topic, both versions and the fix.
func (e *NewerFormatError) Error() string {
	return fmt.Sprintf("%s has a record in format version %d, but this release of Ballast reads up to version %d: "+
		"upgrade this process", e.Topic, e.Version, e.Supported)
}

// CheckFormat returns a *NewerFormatError if the "version" field of a JSON record exceeds supported. A record without
// that field has version 1. Malformed records pass: their decoder reports them.
func CheckFormat(topic string, record []byte, supported int) error {
	var header struct{ Version int }
	if json.Unmarshal(record, &header) == nil && header.Version > supported {
		return &NewerFormatError{Topic: topic, Version: header.Version, Supported: supported}
	}
	return nil
}
