package pulsar

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	client "github.com/apache/pulsar-client-go/pulsar"
)

// stuckReader never answers a request for the last message, as the library's does once it is closed.
type stuckReader struct {
	client.Reader
	testEnded <-chan struct{}
}

func (stuckReader) Close() {}

func (r stuckReader) GetLastMessageID() (client.MessageID, error) {
	<-r.testEnded
	return nil, context.Canceled
}

func TestClosingAReaderEndsItsPendingRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &readerSource{pump: newPump(newTaps(), func(string) {}, time.Now, 1),
			reader: stuckReader{testEnded: t.Context().Done()}}
		s.run(func(ctx context.Context) (client.Message, error) { <-ctx.Done(); return nil, ctx.Err() }, nil)
		time.AfterFunc(time.Second, s.close)
		if _, err := s.last(); !errors.Is(err, errReaderClosed) {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestCloseGivesUpOnAStuckClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, err := Open(Options{ServiceURL: "pulsar://broker.invalid:6650", AdminURL: "http://broker.invalid"}) // no request
		if err != nil {
			t.Fatal(err)
		}
		l.work.Go(func() { time.Sleep(time.Hour) })
		if err := l.Close(); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the error is %v", err)
		}
		time.Sleep(2 * time.Hour)
	})
}
