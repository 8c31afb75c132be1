package webclient

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"unicode"

	"github.com/ballast-lb/ballast/topics/event"
)

func FuzzAnswers(f *testing.F) {
	f.Add(`{"reason":"Message: no luck\n\nStacktrace:\n\njava.lang.IllegalStateException"}`)
	f.Add("<html><title>Error 404 Not Found</title></html>")
	f.Fuzz(func(t *testing.T, answer string) {
		if _, err := event.DecodeReport([]byte(answer)); err != nil {
			if kind, _ := kindOf(err); kind != BadAnswer {
				t.Errorf("%v is %s", err, kind)
			}
		}
		w := httptest.NewRecorder()
		w.WriteHeader(http.StatusTeapot)
		_, _ = w.WriteString(answer)
		resp := w.Result()
		resp.Request = httptest.NewRequest(http.MethodGet, "http://b:1/x", nil)
		e := statusError(resp)
		if len(e.Error()) > 500 || strings.ContainsFunc(e.Error(), unicode.IsControl) || e.Reason == "" {
			t.Errorf("%q", e)
		}
	})
}
