package dashboard

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/ballast-lb/ballast/internal/util/textfile"
)

// tokenComment matches a comment line, or a comment after a token.
var tokenComment = regexp.MustCompile(`^\s*(#|;|!|//|--).*|\s#.*`)

const minTokenLength = 16

// readTokens maps the hash of each token in a file of name:token lines to its user. Invalid lines grant no access and
// are reported by number; the valid ones are returned with the error, so that one typo does not lock everyone out.
func readTokens(path string) (map[[sha256.Size]byte]string, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	users := map[[sha256.Size]byte]string{}
	var faults []error
	for i, line := range strings.Split(text, "\n") {
		if line = tokenComment.ReplaceAllString(strings.TrimSpace(line), ""); line == "" {
			continue
		}
		name, token, _ := strings.Cut(line, ":")
		name, token = strings.TrimSpace(name), strings.TrimSpace(token)
		switch {
		case name == "" || len(token) < minTokenLength:
			faults = append(faults, fmt.Errorf("%s:%d: expected name:token with a token of at least %d characters",
				path, i+1, minTokenLength))
		case strings.Trim(token, `"'“”`) != token:
			faults = append(faults, fmt.Errorf("%s:%d: remove the quotes around the token", path, i+1))
		default:
			users[sha256.Sum256([]byte(token))] = name
		}
	}
	return users, errors.Join(faults...)
}
