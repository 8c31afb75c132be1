package pulsar

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// fakeBroker speaks as much of Pulsar's binary protocol as a producer and an idle consumer need. It has one topic,
// which it never creates automatically.
type fakeBroker struct {
	service, admin string
	receipt        func() time.Duration // how long a message waits for its receipt
	gone           atomic.Bool          // the topic
	frozen         atomic.Bool          // it reads requests and answers none
	unready        atomic.Int64         // how many more producers and consumers are refused, as during a move
	messages       atomic.Int64
	producers      atomic.Int64 // how many were ever accepted

	mu    sync.Mutex
	conns []net.Conn
}

// The types of commands, which are also their field numbers in BaseCommand.
const (
	cmdConnect, cmdConnected, cmdProducer, cmdSend, cmdReceipt, cmdSuccess, cmdError = 2, 3, 5, 6, 7, 13, 14
	cmdCloseProducer, cmdProducerSuccess, cmdPing, cmdPong                           = 15, 17, 18, 19
	cmdPartitions, cmdPartitionsResponse, cmdLookup, cmdLookupResponse               = 21, 22, 23, 24
	cmdSubscribe, cmdUnsubscribe, cmdCloseConsumer                                   = 4, 12, 16
)

func newFakeBroker(t *testing.T, receipt func() time.Duration) *fakeBroker {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := &fakeBroker{service: "pulsar://" + listener.Addr().String(), receipt: receipt}
	admin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPut {
			http.NotFound(w, r)
			return
		}
		b.gone.Store(false)
	}))
	b.admin = admin.URL
	var running sync.WaitGroup
	running.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			b.mu.Lock()
			b.conns = append(b.conns, conn)
			b.mu.Unlock()
			running.Go(func() { b.serve(conn) })
		}
	})
	t.Cleanup(func() {
		admin.Close()
		_ = listener.Close()
		b.disconnect()
		running.Wait()
	})
	return b
}

func (b *fakeBroker) disconnect() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, conn := range b.conns {
		_ = conn.Close()
	}
}

func (b *fakeBroker) serve(conn net.Conn) {
	reply := func(kind int, fields ...any) {
		command := encode(1, kind, kind, encode(fields...))
		frame := binary.BigEndian.AppendUint32(nil, uint32(4+len(command)))
		_, _ = conn.Write(append(binary.BigEndian.AppendUint32(frame, uint32(len(command))), command...))
	}
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		frame := make([]byte, size)
		if _, err := io.ReadFull(conn, frame); err != nil {
			return
		}
		outer, nested := decode(frame[4 : 4+binary.BigEndian.Uint32(frame)])
		n, names := decode(nested[outer[1]])
		if b.frozen.Load() {
			continue
		}
		switch outer[1] {
		case cmdConnect:
			reply(cmdConnected, 1, "fake", 2, 20, 3, 5<<20)
		case cmdPing:
			reply(cmdPong)
		case cmdPartitions:
			reply(cmdPartitionsResponse, 1, 0, 2, n[2], 3, 0)
		case cmdLookup:
			reply(cmdLookupResponse, 1, b.service, 3, 1, 4, n[2], 5, 1)
		case cmdSubscribe:
			if b.unready.Add(-1) >= 0 {
				reply(cmdError, 1, n[5], 2, 6, 3, "Please redo the lookup") // ServiceNotReady
			} else {
				reply(cmdSuccess, 1, n[5])
			}
		case cmdProducer:
			if b.unready.Add(-1) >= 0 {
				reply(cmdError, 1, n[3], 2, 6, 3, "Please redo the lookup")
				continue
			}
			if b.gone.Load() {
				reply(cmdError, 1, n[3], 2, 11, 3, "no such topic") // TopicNotFound
			} else {
				reply(cmdProducerSuccess, 1, n[3], 2, cmp.Or(string(names[4]), fmt.Sprint("p", b.producers.Add(1))), 6, 1)
			}
		case cmdCloseProducer, cmdUnsubscribe, cmdCloseConsumer:
			reply(cmdSuccess, 1, n[2])
		case cmdSend:
			time.Sleep(b.receipt())
			reply(cmdReceipt, 1, n[1], 2, n[2], 3, encode(1, 1, 2, int(b.messages.Add(1))))
		}
	}
}

// encode makes a protobuf message of pairs of a field number and an int, a string or a nested message.
func encode(fields ...any) (out []byte) {
	for i := 0; i < len(fields); i += 2 {
		tag, value := uint64(fields[i].(int))<<3, fields[i+1]
		if text, ok := value.(string); ok {
			value = []byte(text)
		}
		switch v := value.(type) {
		case int:
			out = binary.AppendUvarint(binary.AppendUvarint(out, tag), uint64(v))
		case []byte:
			out = append(binary.AppendUvarint(binary.AppendUvarint(out, tag|2), uint64(len(v))), v...)
		}
	}
	return out
}

// decode reads a protobuf message of varints and byte strings.
func decode(data []byte) (numbers map[int]int, nested map[int][]byte) {
	numbers, nested = map[int]int{}, map[int][]byte{}
	for len(data) > 0 {
		tag, i := binary.Uvarint(data)
		value, k := binary.Uvarint(data[i:])
		if data = data[i+k:]; tag&7 == 0 {
			numbers[int(tag>>3)] = int(value)
		} else {
			nested[int(tag>>3)], data = data[:value], data[value:]
		}
	}
	return numbers, nested
}
