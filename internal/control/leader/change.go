package leader

import (
	"context"
	"errors"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics"
)

// changeRecorded is how long the record of what came of a change may take: the change may move the very topic.
const changeRecorded = 30 * time.Second

// Change carries out a change of the whole cluster, which k describes, under the lock, and without leading. A record
// that it begins comes before it and one with the answer after it, with the same command id; without the first nothing
// is done. An error of do is the answer, too. ErrNotHolder: another process acts.
func Change(ctx context.Context, c cluster.Cluster, log topics.Log, lock *Lock, k engine.Command, begins string,
	do func(context.Context) (engine.Answer, error)) (err error) {
	for _, topic := range []string{topics.Leader, topics.Decisions} {
		if err := c.CreateTopic(ctx, topic); err != nil {
			return err
		}
	}
	if err := lock.Acquire(ctx, false); err != nil {
		return err
	}
	j := newJournal(log)
	defer func() { err = errors.Join(err, j.close(), lock.Release()) }()
	seq := int64(0)
	record := func(ctx context.Context, a engine.Answer) error {
		seq++
		return j.append(ctx, []engine.Record{{Version: engine.RecordVersion, Kind: engine.KindCommand,
			At:       lock.now().UnixMilli(),
			Instance: lock.instance, Seq: seq, Mode: engine.Govern, Command: &k, Answer: &a}})
	}
	if err := record(ctx, engine.Answer{Begun: true, Text: begins}); err != nil {
		return err
	}
	answer, err := do(ctx)
	if err != nil {
		answer = engine.Answer{Text: err.Error()}
	}
	written, cancel := context.WithTimeout(context.WithoutCancel(ctx), changeRecorded) // also when ctx has ended meanwhile
	defer cancel()
	return errors.Join(err, record(written, answer))
}
