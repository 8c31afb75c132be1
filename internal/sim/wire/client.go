package wire

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ballast-lb/ballast/topics"
)

// Connect returns the admin API and the event log of the embedded cluster at an address (host:port).
func Connect(address string) (http.RoundTripper, topics.Log) {
	return Transport(address), Open("http://" + address)
}

// Transport connects to the embedded cluster at an address (host:port), whichever of its brokers a request is for.
func Transport(address string) *http.Transport {
	dialer := &net.Dialer{Timeout: 5 * time.Second}
	return &http.Transport{DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return dialer.DialContext(ctx, network, address)
	}}
}

// Log is the event log of an embedded cluster in another process.
type Log struct {
	base   string
	http   *http.Client
	ctx    context.Context // of what the log opened
	cancel context.CancelFunc
	open   sync.WaitGroup
}

var _ topics.Log = (*Log)(nil)

// Open makes a log of the embedded cluster at a URL, http://host:port.
func Open(base string) *Log {
	l := &Log{base: base, http: &http.Client{Transport: &http.Transport{}}}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// Close closes everything that the log opened.
func (l *Log) Close() error {
	l.cancel()
	l.open.Wait()
	l.http.CloseIdleConnections()
	return nil
}

// ask sends a request. The answer is to be closed.
func (l *Log) ask(
	ctx context.Context,
	method, path string,
	query url.Values,
	body any,
) (answer io.ReadCloser, err error) {
	payload, raw := body.([]byte)
	if !raw {
		if payload, err = json.Marshal(body); err != nil {
			return nil, err
		}
	}
	r, err := http.NewRequestWithContext(ctx, method, l.base+"/log/"+path+"?"+query.Encode(), bytes.NewReader(payload))
	if err != nil {
		return nil, err
	}
	resp, err := l.http.Do(r)
	switch {
	case l.ctx.Err() != nil:
		if err == nil {
			_ = resp.Body.Close() // nobody reads it any more
		}
		return nil, topics.ErrClosed
	case ctx.Err() != nil && err != nil:
		return nil, ctx.Err()
	case err != nil:
		return nil, fmt.Errorf("the simulated cluster is not responding: %w", err)
	case resp.StatusCode != http.StatusOK:
		defer resp.Body.Close()
		var f failure
		if err := json.NewDecoder(resp.Body).Decode(&f); err != nil {
			return nil, fmt.Errorf("the simulated cluster returned %s: %w", resp.Status, err)
		}
		return nil, f
	}
	return resp.Body, nil
}

// hold sends a request whose answer lasts. asked bounds the time until that begins; end ends it.
func (l *Log) hold(
	asked context.Context,
	path, topic string,
	options any,
) (answer io.ReadCloser, end context.CancelFunc, err error) {
	if err := asked.Err(); err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancel(l.ctx)
	stop := context.AfterFunc(asked, cancel)
	answer, err = l.ask(ctx, http.MethodPost, path, url.Values{"topic": {topic}}, options)
	if !stop() && err == nil {
		_ = answer.Close() // nobody waits for it any more
		err = asked.Err()
	}
	if err != nil {
		cancel()
		if asked.Err() != nil && !errors.Is(err, topics.ErrClosed) {
			err = asked.Err()
		}
		return nil, nil, err
	}
	return answer, cancel, nil
}

// Publisher implements topics.Log.
func (l *Log) Publisher(ctx context.Context, topic string, o topics.PublishOptions) (topics.Publisher, error) {
	answer, end, err := l.hold(ctx, "publishers", topic, o)
	if err != nil {
		return nil, fmt.Errorf("publish to %s: %w", topic, err)
	}
	p := &publisher{log: l, held: answer, end: end}
	if _, err := fmt.Fscanln(answer, &p.id); err != nil {
		end()
		return nil, errors.Join(fmt.Errorf("publish to %s: %w", topic, err), answer.Close())
	}
	return p, nil
}

type publisher struct {
	log    *Log
	id     string
	held   io.Closer
	end    context.CancelFunc
	closed atomic.Bool
}

func (p *publisher) Publish(ctx context.Context, key string, payload []byte) (id topics.MessageID, err error) {
	if p.closed.Load() {
		return id, topics.ErrClosed
	}
	answer, err := p.log.ask(ctx, http.MethodPost, "publishers/"+p.id, url.Values{"key": {key}}, payload)
	if err != nil {
		return id, err
	}
	return id, errors.Join(json.NewDecoder(answer).Decode(&id), answer.Close())
}

// Close returns when the next exclusive publisher may come.
func (p *publisher) Close() error {
	if p.closed.Swap(true) {
		return nil
	}
	defer p.end()
	if answer, err := p.log.ask(p.log.ctx, http.MethodDelete, "publishers/"+p.id, nil, []byte{}); err == nil {
		_ = answer.Close()
	} // else the cluster has ended, and the publisher with it
	return p.held.Close()
}

// queued is how many messages of a subscription wait in this process.
const queued = 1000

// Subscribe implements topics.Log.
func (l *Log) Subscribe(ctx context.Context, topic string, o topics.SubscribeOptions) (topics.Subscription, error) {
	answer, end, err := l.hold(ctx, "subscriptions", topic, o)
	if err != nil {
		return nil, fmt.Errorf("subscribe to %s: %w", topic, err)
	}
	s := &subscription{
		log:    l,
		lines:  make(chan line, queued),
		end:    end,
		status: topics.Status{Connected: true},
		closed: make(chan struct{}),
	}
	in := json.NewDecoder(answer)
	var first line
	if err := in.Decode(&first); err != nil {
		end()
		return nil, errors.Join(fmt.Errorf("subscribe to %s: %w", topic, err), answer.Close())
	}
	s.take(first)
	l.open.Go(func() {
		defer answer.Close()
		s.read(in)
	})
	return s, nil
}

type subscription struct {
	log    *Log
	lines  chan line // closed when the answer ends
	closed chan struct{}
	end    context.CancelFunc
	once   sync.Once

	mu     sync.Mutex
	status topics.Status
}

// read reads the answer until it ends.
func (s *subscription) read(in *json.Decoder) {
	defer close(s.lines)
	for {
		var x line
		if err := in.Decode(&x); err != nil {
			s.mu.Lock()
			s.status.Connected, s.status.BlindSince, s.status.LastError = false, time.Now(), "the simulated cluster has stopped"
			s.mu.Unlock()
			return
		}
		select {
		case s.lines <- x:
		case <-s.closed:
			return
		}
	}
}

var errEnded = errors.New("the simulated cluster has stopped")

func (s *subscription) Receive(ctx context.Context) (topics.Message, error) {
	for {
		select {
		case <-s.closed:
			return topics.Message{}, topics.ErrClosed
		default:
		}
		select {
		case <-s.closed:
			return topics.Message{}, topics.ErrClosed
		case <-ctx.Done():
			return topics.Message{}, ctx.Err()
		case x, ok := <-s.lines:
			if !ok && s.log.ctx.Err() != nil {
				return topics.Message{}, topics.ErrClosed
			}
			if !ok {
				return topics.Message{}, errEnded
			}
			if m, ok := s.take(x); ok {
				return m, nil
			}
		}
	}
}

// take books a line, and gives its message if it has one.
func (s *subscription) take(x line) (topics.Message, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.CaughtUp = x.CaughtUp
	if x.Message == nil {
		return topics.Message{}, false
	}
	m := *x.Message
	m.Received = time.Now()
	s.status.Last, s.status.LastHeard = m.ID, m.Received
	s.status.Messages++
	if m.Tombstone() {
		s.status.Tombstones++
	}
	return m, true
}

func (s *subscription) Status() topics.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

func (s *subscription) Close() error {
	s.once.Do(func() {
		close(s.closed)
		s.end()
	})
	return nil
}
