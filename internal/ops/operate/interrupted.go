package operate

import (
	"context"
	"fmt"
)

// Interrupted is the error of an operation whose context ended before it had finished.
type Interrupted struct {
	Left      string // the state in which it left the cluster
	Continues bool   // the leader finishes the operation, so running it again would repeat it
	Err       error
}

func (e *Interrupted) Error() string { return fmt.Sprintf("%s: %v", e.Left, e.Err) }

func (e *Interrupted) Unwrap() error { return e.Err }

// interrupted returns err, as an *Interrupted if ctx has ended.
func interrupted(ctx context.Context, err error, continues bool, format string, args ...any) error {
	if err == nil || ctx.Err() == nil {
		return err
	}
	return &Interrupted{Left: fmt.Sprintf(format, args...), Continues: continues, Err: err}
}
