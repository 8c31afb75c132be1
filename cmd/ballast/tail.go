package main

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/internal/ops/tail"
	"github.com/ballast-lb/ballast/topics"
)

func newTail(a *app) *cobra.Command {
	var from string
	var count int
	cmd := &cobra.Command{
		Use:   "tail [TOPIC...]",
		Short: "Print the events of system topics as JSON lines",
		Long: `Streams decoded events, one JSON object per line. TOPIC is one of
` + tail.ShortNames() + `, or a full topic name. The default is load, top and ownership. An invalid event is printed raw
with its error. A topic that does not exist is reported and skipped.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			names, err := tail.Topics(args)
			if err != nil {
				return err
			}
			position, known := map[string]topics.Position{"latest": topics.Latest, "earliest": topics.Earliest}[from]
			if !known {
				return fmt.Errorf("--from is %q: it must be earliest or latest", from)
			}
			return a.tail(cmd, names, position, count)
		},
	}
	cmd.Flags().StringVar(&from, "from", "latest", "start position: earliest or latest (load topics have no history)")
	cmd.Flags().IntVarP(&count, "count", "n", 0, "stop after this many events; 0 = never")
	return cmd
}

func (a *app) tail(cmd *cobra.Command, names []string, from topics.Position, count int) error {
	s, err := a.connect(cmd.Context())
	if err != nil {
		return err
	}
	defer s.Close()
	for _, name := range names {
		if !strings.HasPrefix(name, "non-persistent://") {
			continue
		}
		if err := s.Admin.NonPersistentError(cmd.Context()); err != nil {
			return fmt.Errorf("cannot read %s: %w; name only persistent topics", name, err)
		}
	}
	messages, stop, err := tail.Merge(cmd.Context(), s.Topics, names, from, func(topic string) {
		fmt.Fprintf(a.stderr, "%s does not exist yet; skipping it\n", topic)
	})
	if err != nil {
		return err
	}
	defer stop()
	out := json.NewEncoder(a.stdout)
	for n := 0; count == 0 || n < count; n++ {
		select {
		case m := <-messages:
			if m.Err != nil {
				return m.Err
			}
			if err := out.Encode(tail.Decode(m.Message)); err != nil {
				return err
			}
		case <-cmd.Context().Done():
			return nil
		}
	}
	return nil
}
