package main

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func TestEveryDurationFlagAcceptsDays(t *testing.T) {
	checked := 0
	for queue := []*cobra.Command{newRoot(&app{})}; len(queue) > 0; queue = append(queue[1:], queue[0].Commands()...) {
		queue[0].LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() != "duration" {
				return
			}
			checked++
			if err := f.Value.Set("1d12h"); err != nil || f.Value.String() != "36h0m0s" {
				t.Errorf("%s --%s is %s: %v", queue[0].CommandPath(), f.Name, f.Value, err)
			}
		})
	}
	if checked < 20 {
		t.Errorf("only %d flags were found", checked)
	}
}
