package rollcall

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

type headersAtOnce struct{}

func (headersAtOnce) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

func TestRoundsAreDueForAsLongAsAReadIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(CommandPatience)
		due := func() bool {
			time.Sleep(rollCallEvery)
			synctest.Wait()
			select {
			case <-r.slow:
				return true
			default:
				return false
			}
		}
		response, err := r.Intercept(httptest.NewRequest(http.MethodGet, "http://a:8080/", nil), headersAtOnce{})
		if err != nil {
			t.Fatal(err)
		}
		if first, second := due(), due(); !first || !second {
			t.Errorf("while the body is being read, rounds are due: %t, %t", first, second)
		}
		if err := response.Body.Close(); err != nil || due() {
			t.Errorf("a round is due after the read, or it failed: %v", err)
		}
	})
}
