package textfile

import (
	"errors"
	"fmt"

	"go.yaml.in/yaml/v4"
)

// LocateYAML adds to a YAML syntax error the line on which the faulty part begins. The parser's message has only the
// line where it gave up, which for an unclosed quote is the last one. Other errors are returned unchanged.
func LocateYAML(err error) error {
	syntax, ok := errors.AsType[*yaml.LoadError](err)
	if !ok || syntax.ContextMsg == "" || syntax.ContextMark.Line == syntax.Mark.Line {
		return err
	}
	return fmt.Errorf("%w, %s that begins on line %d", err, syntax.ContextMsg, syntax.ContextMark.Line)
}
