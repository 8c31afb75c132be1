package textfile

import (
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

func TestLocateYAML(t *testing.T) {
	for text, want := range map[string]string{
		"a: 1\nb:2\n\nc: 3\n":     "while scanning a simple key that begins on line 2",
		"a: 1\nb: \"2\nc: 3\n":    "while scanning a quoted scalar that begins on line 2",
		"a: 1\nb: [1, 2\nc: 3\n":  "while parsing a flow sequence that begins on line 2",
		"a: 1\nb: @2\nc: 3\nd: 4": "line 2: found character that cannot start any token",
	} {
		err := LocateYAML(yaml.NewDecoder(strings.NewReader(text)).Decode(new(yaml.Node)))
		if err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%q: %v, want the ending %q", text, err, want)
		}
	}
}
