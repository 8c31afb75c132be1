package dashboard

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"
)

// readOnly reports whether a user may change nothing. A local connection without a login has no name, and full rights.
func (a Access) readOnly(user string) bool {
	return user != "" && len(a.Operators) > 0 && !slices.Contains(a.Operators, user)
}

// onlyReads reports whether a request is known to change nothing, so that a new route is closed to read-only users
// unless it is a GET. A projection is posted only because it has a body.
func onlyReads(r *http.Request) bool {
	projection := r.Method == http.MethodPost && r.URL.Path == prefix+"/plan"
	return r.Method == http.MethodGet || r.Method == http.MethodHead || projection
}

// refuseChange answers in the format of the API's other errors.
func refuseChange(w http.ResponseWriter, user string) {
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(http.StatusForbidden)
	text := fmt.Sprintf("User %q is read-only. Only the users in ballastHttpOperators can make changes.", user)
	_ = json.NewEncoder(w).Encode(huma.Error403Forbidden(text)) // it fails only if the client has gone
}

// OperatorsWithoutToken returns the operators that the token file does not name.
func (a Access) OperatorsWithoutToken() []string {
	tokens, _ := readTokens(a.TokenFile) // Check reports invalid lines
	users := slices.Collect(maps.Values(tokens))
	return slices.DeleteFunc(slices.Clone(a.Operators), func(name string) bool { return slices.Contains(users, name) })
}
