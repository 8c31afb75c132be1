package status

import (
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/util/expiry"
)

// LockedOut reports whether an expired credential keeps this instance from reaching the cluster.
func (n *Now) LockedOut() bool { return slices.ContainsFunc(n.Credentials, expiry.Status.Blocks) }

// credentialCondition is about this instance's tokens and certificates that are near or past their expiry.
func (n *Now) credentialCondition() (Condition, statement) {
	var all []string
	for _, c := range n.Credentials {
		switch {
		case c.Blocks():
			return Condition{Kind: KindCredential, Severity: Critical},
				statement{state: "Ballast cannot reach the cluster: " + c.Problem + ".", next: sentence(c.Fix)}
		case c.Stage == expiry.Expired:
			all = append(all, sentence(c.Problem))
		case c.Stage != expiry.Valid:
			all = append(all, "Ballast's "+c.Name+" expires soon, and has not been renewed.")
		}
	}
	return Condition{Kind: KindCredential, Severity: Warning}, statement{state: strings.Join(all, " ")}
}
