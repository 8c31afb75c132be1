package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/replay"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// recordOptions are shared by record, run and demo.
type recordOptions struct {
	dir       string
	maxSize   recording.SizeLimit
	anonymize bool
}

func (o *recordOptions) addFlags(flags *pflag.FlagSet, dirFlag, sizeFlag, what string) {
	o.maxSize = recording.DefaultMaxBytes
	flags.StringVar(&o.dir, dirFlag, "", "record "+what+" to this `directory`")
	flags.Var(&o.maxSize, sizeFlag, "size limit of the recording; the oldest files are deleted")
	flags.BoolVar(&o.anonymize, "anonymize", false, "replace all names in the recording and keep only load data")
}

// addRecordFlags adds the flags that make run and demo record.
func (a *app) addRecordFlags(cmd *cobra.Command) {
	a.recording.addFlags(cmd.Flags(), "record", "record-max-size", "load, engine inputs and decisions")
	cmd.Args = cobra.MatchAll(cmd.Args, func(cmd *cobra.Command, _ []string) error {
		for _, name := range []string{"record", "record-max-size", "anonymize"} {
			if a.recording.dir == "" && cmd.Flags().Changed(name) {
				return fmt.Errorf("--%s needs a directory: add --record DIR", name)
			}
		}
		return nil
	})
}

func newRecord(a *app) *cobra.Command {
	var from string
	var duration time.Duration
	cmd := &cobra.Command{
		Use:   "record --out DIR",
		Short: "Record the cluster's load for ballast replay; read-only",
		Long: `Records broker load, bundle traffic and ownership until it is stopped. It changes nothing on the cluster and
works with all three load managers. Files hold no credentials and no messages.

"ballast replay DIR" then shows what Ballast would have done. To record Ballast's own decisions too, use
"ballast run --record DIR".`,
		Example: `  ballast record --out last-week --duration 168h
  ballast record --from last-week --out shared --anonymize`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case a.recording.dir == "":
				return errors.New("--out is missing: name the directory to record to")
			case from != "":
				return a.anonymize(cmd.Context(), from)
			}
			return a.record(cmd.Context(), duration)
		},
	}
	a.recording.addFlags(cmd.Flags(), "out", "max-size", "load")
	cmd.Flags().DurationVar(&duration, "duration", 0, "stop after this long (default: at Ctrl-C)")
	cmd.Flags().StringVar(&from, "from", "", "with --anonymize: copy this `recording` instead of reading a cluster")
	cmd.MarkFlagsMutuallyExclusive("from", "duration")
	cmd.MarkFlagsMutuallyExclusive("from", "max-size")
	return cmd
}

func (a *app) newWriter(s *session, cluster string) (*recording.Writer, error) {
	o := a.recording
	return recording.NewWriter(recording.Options{Dir: o.dir, MaxBytes: int64(o.maxSize), Anonymize: o.anonymize,
		Logger: s.Logger, Start: recording.Start{Program: buildVersion(), Cluster: cluster, PulsarVersion: s.Version,
			LoadManager: s.Class, Settings: recording.SettingsOf(s.Settings)}})
}

func (a *app) record(ctx context.Context, duration time.Duration) error {
	s, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	name, err := s.Admin.Name(ctx)
	if err != nil {
		return err
	}
	w, err := a.newWriter(s, name)
	if err != nil {
		return err
	}
	views, stop, err := s.Follow(ctx, connect.Following{Estimate: true, Continuous: true})
	if err != nil {
		return err
	}
	defer stop()
	if _, err := connect.Read(ctx, views, time.Minute); err != nil {
		return err
	}
	if duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, duration)
		defer cancel()
	}
	dir := a.recording.dir
	fmt.Fprintf(a.stdout, "Recording cluster %q to %s, up to %s. Stop with Ctrl-C.\n", name, dir, &a.recording.maxSize)
	closeWriter := w.FlushInBackground()
	samples := replay.Watch(ctx, views, w, min(s.Settings.Ballast.BallastCycleInterval, time.Minute), s.Logger)
	if err := closeWriter(); err != nil {
		return fmt.Errorf("the recording is incomplete: %w", err)
	}
	_, err = fmt.Fprintf(a.stdout, "Recorded %s. Next: ballast replay %s\n", units.Count(samples, "sample"), dir)
	return err
}

func (a *app) anonymize(ctx context.Context, from string) error {
	if !a.recording.anonymize {
		return errors.New("--from makes an anonymized copy: add --anonymize")
	}
	if _, err := a.layers(); err != nil {
		return err
	}
	rec, err := recording.Open(from)
	if err != nil {
		return err
	}
	gaps, err := rec.Anonymize(ctx, a.recording.dir)
	if err != nil {
		return unfinished(err)
	}
	fmt.Fprintf(a.stdout, "Wrote an anonymized copy to %s.\n", a.recording.dir)
	for _, gap := range gaps {
		fmt.Fprintf(a.stdout, "Warning: Gap in %s.\n", gap)
	}
	return nil
}

// recordService records the service's engine if --record is set. failure tells why recording currently fails.
func (a *app) recordService(s *session, cluster string, service *leader.Service) (failure func() error, stop func(),
	err error) {
	if a.recording.dir == "" {
		return func() error { return nil }, func() {}, nil
	}
	w, err := a.newWriter(s, cluster)
	if err != nil {
		return nil, nil, fmt.Errorf("--record: %w", err)
	}
	own := s.Settings.Ballast
	service.Stepped = (&replay.Recorder{Writer: w, Secrets: []string{own.Token, own.AuthParams}}).Stepped
	closeWriter := w.FlushInBackground()
	return w.Err, func() {
		if err := closeWriter(); err != nil {
			s.Logger.Error("the recording is incomplete", "error", err)
		}
	}, nil
}
