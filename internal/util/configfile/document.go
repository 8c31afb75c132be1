package configfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"
)

// document is a YAML mapping or a JSON object. Scalars keep the text they were written with.
type document map[string]yaml.Node

func isNull(n yaml.Node) bool { return n.ShortTag() == "!!null" && n.Style&yaml.TaggedStyle == 0 }

func resolve(n yaml.Node) yaml.Node {
	if n.Kind == yaml.AliasNode {
		return *n.Alias
	}
	return n
}

// mapping returns the keys of a node, none for a null or absent one. A repeated key is an error.
func mapping(n yaml.Node) (d document, err error) {
	switch n = resolve(n); {
	case isNull(n):
		return nil, nil
	case n.Kind != yaml.MappingNode || n.ShortTag() != "!!map":
		return nil, errors.New(`expected a mapping ("key: value", with a space after the colon)`)
	case len(n.Content) > 2*maxEntries: // the library's check for duplicates is quadratic
		return nil, fmt.Errorf("more than the limit of %d keys", maxEntries)
	}
	err = n.Decode(&d)
	return d, err
}

// fromYAML decodes the only non-empty document of a stream.
func fromYAML(text string) (d document, err error) {
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var n yaml.Node
		switch err := decoder.Decode(&n); {
		case errors.Is(err, io.EOF):
			return d, nil
		case err != nil:
			return nil, withLikelyCause(err, text)
		case isNull(*n.Content[0]):
			continue
		case len(d) > 0:
			return nil, fmt.Errorf("line %d: a second YAML document starts here: remove the --- to merge the two", n.Line)
		}
		if d, err = mapping(*n.Content[0]); err != nil {
			return nil, err
		}
	}
}

// withLikelyCause adds to a syntax error what pasted text often brings along and parsers do not name.
func withLikelyCause(err error, text string) error {
	for _, c := range []struct{ text, name string }{{"```", "a Markdown fence"}, {"\u00a0", "a no-break space"},
		{"\u200b", "a zero-width space"}, {"“", "a typographic quote"}} {
		if before, _, found := strings.Cut(text, c.text); found {
			return fmt.Errorf("%w; line %d has %s", err, 1+strings.Count(before, "\n"), c.name)
		}
	}
	return err
}

// fromJSON decodes exactly one JSON object.
func fromJSON(text string) (document, error) {
	decoder := json.NewDecoder(strings.NewReader(text))
	var raw json.RawMessage
	if err := decoder.Decode(&raw); err != nil {
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			err = fmt.Errorf("line %d: %w (JSON needs double quotes and allows no comments or trailing commas)",
				1+strings.Count(text[:min(int(syntax.Offset), len(text))], "\n"), err)
			return nil, withLikelyCause(err, text)
		}
		return nil, fmt.Errorf("the JSON is empty or incomplete: %w", err)
	}
	if raw[0] != '{' {
		return nil, errors.New("it must be one JSON object")
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("there is more after the JSON object, such as a comment or a second object: remove it")
	}
	decoder = json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	n, err := jsonNode(decoder)
	if err != nil {
		return nil, err
	}
	return mapping(*n)
}

// jsonNode converts the next JSON value. Unlike json.Unmarshal it rejects repeated keys.
func jsonNode(decoder *json.Decoder) (*yaml.Node, error) {
	token, err := decoder.Token()
	if err != nil {
		return nil, err
	}
	n := &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(token)}
	switch token {
	case json.Delim('{'):
		n = &yaml.Node{Kind: yaml.MappingNode}
	case json.Delim('['):
		n = &yaml.Node{Kind: yaml.SequenceNode}
	case nil:
		n.Value = "null"
		return n, nil
	default:
		if _, quoted := token.(string); quoted {
			n.Tag = "!!str"
		}
		return n, nil
	}
	for seen := map[string]bool{}; decoder.More(); {
		child, err := jsonNode(decoder)
		if err != nil {
			return nil, err
		}
		if n.Kind == yaml.MappingNode && len(n.Content)%2 == 0 {
			if seen[child.Value] {
				return nil, fmt.Errorf("key %q occurs twice", child.Value)
			}
			seen[child.Value] = true
		}
		n.Content = append(n.Content, child)
	}
	_, err = decoder.Token()
	return n, err
}
