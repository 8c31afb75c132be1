package main

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"
)

func TestOutputKeepsItsMeaningAndReversesNoText(t *testing.T) {
	var rows []any
	for i := range 3000 {
		rows = append(rows, map[string]any{"topic": fmt.Sprint("a\u202eb", i), "note": "two\n\nlines", "n": i})
	}
	want := map[string]any{"yes": map[string]any{"rows": rows, "k\u202e": "no"}, "long": strings.Repeat("x", 100_000),
		"none": []any{}}
	for _, format := range []string{"json", "yaml"} {
		var out bytes.Buffer
		if err := (&app{stdout: &out, output: format}).encode(want); err != nil {
			t.Fatal(err)
		}
		var got any
		if err := yaml.Unmarshal(out.Bytes(), &got); err != nil || bytes.ContainsRune(out.Bytes(), '\u202e') {
			t.Fatalf("%s: %v in %.200q", format, err, out.String())
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%.2000s", format, diff)
		}
	}
}
