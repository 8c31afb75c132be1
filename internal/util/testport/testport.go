// Package testport finds ports for the servers that tests start.
package testport

import (
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"testing"
)

var tried atomic.Int32

// Free returns an unused host:port on loopback, a different one on every call. The port is below the ephemeral range,
// so the kernel does not give it to another socket before its server starts or while it restarts.
func Free(t testing.TB) string {
	t.Helper()
	const first, count, perProcess = 20_000, 10_000, 100
	for try := 1; ; try++ {
		port := first + (os.Getpid()*perProcess+int(tried.Add(1)))%count
		l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil && try < perProcess {
			continue
		}
		if err == nil {
			err = l.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
		return l.Addr().String()
	}
}
