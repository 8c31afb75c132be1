package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/ballast-lb/ballast/internal/util/plaintext"
)

// encode writes a value as JSON or YAML; YAML has the field names of JSON.
func (a *app) encode(v any) error {
	text, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	if text = plaintext.Escaped(text); a.output != "yaml" {
		_, err = a.stdout.Write(append(text, '\n'))
		return err
	}
	out := bufio.NewWriter(a.stdout)
	err = writeYAML(out, "", text)
	return errors.Join(err, out.Flush())
}

// yamlPiece is the size in bytes from which JSON is converted in pieces. The library needs many times its memory.
const yamlPiece = 64 << 10

// writeYAML converts JSON to YAML, and indents every line.
func writeYAML(out *bufio.Writer, indent string, text []byte) error {
	var elements []json.RawMessage
	var members map[string]json.RawMessage
	if len(text) < yamlPiece || json.Unmarshal(text, &elements) != nil && json.Unmarshal(text, &members) != nil {
		return writePiece(out, indent, text)
	}
	var err error
	for _, element := range elements {
		err = errors.Join(err, writePiece(out, indent, fmt.Appendf(nil, "[%s]", element)))
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		quoted, _ := json.Marshal(name) // a string never fails
		quoted = plaintext.Escaped(quoted)
		if value := members[name]; len(value) < yamlPiece || value[0] == '"' {
			err = errors.Join(err, writePiece(out, indent, fmt.Appendf(nil, "{%s: %s}", quoted, value)))
		} else {
			key, failed := toYAML(quoted)
			fmt.Fprintf(out, "%s%s:\n", indent, bytes.TrimSpace(key))
			err = errors.Join(err, failed, writeYAML(out, indent+"    ", value))
		}
	}
	return err
}

func writePiece(out *bufio.Writer, indent string, text []byte) error {
	piece, err := toYAML(text)
	for line := range bytes.Lines(piece) {
		fmt.Fprintf(out, "%s%s", indent, line)
	}
	return err
}

func toYAML(text []byte) ([]byte, error) {
	var plain any
	if err := yaml.Unmarshal(text, &plain); err != nil { // JSON is YAML
		return nil, err
	}
	piece, err := yaml.Marshal(quoteActing(plain))
	return plaintext.Escaped(piece), err
}

// quoteActing puts the strings that need an escape in double quotes. Only there does YAML read one.
func quoteActing(v any) any {
	switch v := v.(type) {
	case string:
		if len(plaintext.Escaped([]byte(v))) != len(v) {
			return &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Value: v}
		}
	case []any:
		for i := range v {
			v[i] = quoteActing(v[i])
		}
	case map[string]any:
		members := make(map[any]any, len(v))
		for name, value := range v {
			members[quoteActing(name)] = quoteActing(value)
		}
		return members
	}
	return v
}
