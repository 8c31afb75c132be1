package admin_test

import (
	"fmt"
	"net/http"
	"path"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

func TestOnlyTheFirstReadOfABrokersRoleIsShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reads atomic.Int32
		network := inMemory(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if path.Base(r.URL.Path) == "runtime" {
				fmt.Fprintf(w, `{"loadManagerClassName":"read %d"}`, reads.Add(1))
			}
		}))
		c := newClient(t, webclient.Options{Transport: network}, "http://a:8080")
		expect := func(want string) {
			t.Helper()
			if got, err := c.LoadManagerOf(t.Context(), "a:8080"); got != want {
				t.Errorf("got %q (%v), want %q", got, err, want)
			}
		}
		expect("read 1")
		expect("read 1")
		if err := c.SetDynamicConfig(t.Context(), "loadManagerClassName", "other"); err != nil {
			t.Fatal(err)
		}
		expect("read 2")
		expect("read 3")
	})
}
