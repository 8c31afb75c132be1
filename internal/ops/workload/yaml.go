package workload

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/ballast-lb/ballast/internal/util/units"
)

// fields maps each key of a YAML mapping to the function that reads its value.
type fields map[string]func(*yaml.Node) error

// lineError is an error that already names its line.
type lineError struct{ error }

func errorAt(n *yaml.Node, format string, args ...any) error {
	return lineError{fmt.Errorf("line %d: %s", n.Line, fmt.Sprintf(format, args...))}
}

// parseDocument returns the only non-empty document of a file.
func parseDocument(text string) (root *yaml.Node, err error) {
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF) && root == nil:
			return nil, errors.New("the file is empty; see ballast load --help for an example")
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, explainSyntax(text, err)
		case document.Content[0].Tag == "!!null":
		case root != nil:
			return nil, errorAt(&document, "a second YAML document; put all groups in one")
		default:
			root = document.Content[0]
		}
	}
}

// explainSyntax names the traces of copy and paste that the parser's errors do not.
func explainSyntax(text string, err error) error {
	for i, line := range strings.Split(text, "\n") {
		switch line = strings.TrimLeft(line, " "); {
		case strings.HasPrefix(line, "\t"):
			return fmt.Errorf("%w; line %d is indented with a tab: use spaces", err, i+1)
		case strings.HasPrefix(line, "```"):
			return fmt.Errorf("%w; line %d is a Markdown fence: remove it", err, i+1)
		case strings.Contains(line, "\u00a0"):
			return fmt.Errorf("%w; line %d has a non-breaking space: use a plain one", err, i+1)
		}
	}
	return err
}

// read refuses unknown, repeated and missing keys.
func (f fields) read(n *yaml.Node, required ...string) error {
	known := strings.Join(slices.Sorted(maps.Keys(f)), ", ")
	if n = cmp.Or(n.Alias, n); n.Kind != yaml.MappingNode || len(n.Content) > 100 {
		return errorAt(n, "expected a mapping with the keys %s", known)
	}
	var values map[string]yaml.Node
	if err := n.Decode(&values); err != nil { // resolves merge keys
		return lineError{err}
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		value := cmp.Or(values[key].Alias, new(values[key]))
		if f[key] == nil {
			return errorAt(value, "unknown key %.40q; use %s", key, known)
		}
		if err := f[key](value); errors.As(err, new(lineError)) {
			return err
		} else if err != nil {
			return errorAt(value, "%s is %.40q: %v", key, value.Value, err)
		}
	}
	for _, key := range required {
		if _, ok := values[key]; !ok {
			return errorAt(n, "%s is missing", key)
		}
	}
	return nil
}

func list(most int, item func(*yaml.Node) error) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		if n.Kind != yaml.SequenceNode || len(n.Content) > most {
			return fmt.Errorf("it must be a list of up to %d items", most)
		}
		for _, x := range n.Content {
			if err := item(x); err != nil {
				return err
			}
		}
		return nil
	}
}

func number[T int | float64](target *T, least, most int) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		x, err := strconv.ParseFloat(n.Value, 64)
		if err != nil || !(x >= float64(least) && x <= float64(most)) {
			return fmt.Errorf("it must be a number from %d to %d, without a unit", least, most)
		}
		if *target = T(x); float64(*target) != x {
			return errors.New("it must be a whole number")
		}
		return nil
	}
}

func duration(target *time.Duration, least time.Duration) func(*yaml.Node) error {
	return func(n *yaml.Node) (err error) {
		if *target, err = units.ParseDuration(n.Value); err != nil || *target < least || *target > maxDuration {
			return fmt.Errorf("it must be a duration such as 90s or 1h30m, from %v to %.0fh", least, maxDuration.Hours())
		}
		return nil
	}
}

func name(target *string) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		if *target = n.Value; !validName.MatchString(n.Value) {
			return errors.New(nameRule)
		}
		return nil
	}
}

func boolean(target *bool) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		if n.Decode(target) != nil {
			return errors.New("it must be true or false")
		}
		return nil
	}
}
