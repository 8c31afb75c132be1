package backend

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/settings"
)

func TestAMisspelledOperatorGetsAWarning(t *testing.T) {
	tokens := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(tokens, []byte("alice:0123456789abcdef\nbob:fedcba9876543210\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for authority, want := range map[string]bool{"": true, "ca.pem": false} { // a certificate can have any name
		var log strings.Builder
		_, err := Access(&settings.Ballast{BallastHTTPTokenFile: tokens, BallastHTTPClientCAFile: authority,
			BallastHTTPOperators: []string{"alcie", "bob"}}, slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil || strings.Contains(log.String(), "users=[alcie]") != want {
			t.Errorf("with the authority %q: %v, and the log has %q", authority, err, log.String())
		}
	}
}
