package main

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/ops/operate"
)

func newMove(a *app) *cobra.Command {
	var o operation
	var to string
	cmd := &cobra.Command{
		Use:   "move BUNDLE|TOPIC --to BROKER",
		Short: "Move a bundle, or that of a topic, to a broker",
		Long: `Unloads a bundle (tenant/namespace/0x........_0x........, or a topic of it) to a broker (host:port as the
registry has it) and waits until that broker owns it. Isolation policies hold: an unload over admin REST would ignore
them.
` + operationExit,
		Args: one("BUNDLE|TOPIC", aBundle+", or a topic of it"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if strings.TrimSpace(to) == "" {
				return errors.New("--to is missing: name the broker that the bundle shall move to")
			}
			return a.operate(cmd.Context(), o, func(l *operate.Live) ([]plan.Decision, []plan.LeftOut, error) {
				return l.Move(cmd.Context(), args[0], "--to", to, o.Why())
			})
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "the broker to move to, as host:port")
	o.flags(cmd)
	return cmd
}

func newUnload(a *app) *cobra.Command {
	var o operation
	cmd := &cobra.Command{
		Use:   "unload BUNDLE|TOPIC|NAMESPACE",
		Short: "Unload a bundle, that of a topic, or all bundles of a namespace",
		Long: `Unloads a bundle, that of a topic, or one after the other all bundles of a namespace that are owned, at the
pace of ballastMaxTopicsPerSecond. The cluster chooses who owns them next, at their next lookup.
` + operationExit,
		Args: one("BUNDLE|TOPIC|NAMESPACE", aBundle+", a topic, or "+aNamespace),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.operate(cmd.Context(), o, func(l *operate.Live) ([]plan.Decision, []plan.LeftOut, error) {
				return l.Unload(cmd.Context(), args[0], o.Why())
			})
		},
	}
	o.flags(cmd)
	return cmd
}
