package opstext

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Status prints who balances a cluster, its verdict, its other conditions and its incidents. With wide, it adds their
// subjects and the evidence.
func Status(w io.Writer, now *status.Now, wide bool) {
	cluster := fmt.Sprintf("%s (%s)", now.Cluster, units.Count(now.Count, "broker"))
	fmt.Fprintf(w, "%s\n\n", map[string]string{
		"ballast": "Ballast balances " + cluster + ". Its leader is " + now.Leader + ".",
		"pulsar":  "Pulsar's built-in shedder balances " + cluster + ".",
		"nobody":  "Nobody balances " + cluster + ".",
		"unknown": "No Ballast leader is known to balance " + cluster + ".",
	}[cmp.Or(now.Balancer, "unknown")])
	terminal.Line(w, "Verdict", now.Verdict+" "+now.Detail)
	said, next := []string{now.Verdict}, []string(nil)
	for _, c := range now.Conditions {
		if !slices.Contains(said, c.Text) {
			said = append(said, c.Text)
			terminal.Line(w, strings.ToUpper(string(c.Severity[:1]))+string(c.Severity[1:]), c.Text)
		}
		for _, s := range c.Subjects {
			if wide && s.Text != c.Text {
				terminal.Line(w, "", s.Text)
			}
		}
		if c.Command != "" && c.Severity != status.Info && !slices.Contains(next, c.Command) {
			next = append(next, c.Command)
		}
	}
	for _, x := range now.Incidents {
		age := units.Duration(time.Duration(now.Sent-x.Start) * time.Millisecond)
		terminal.Line(w, "Incident", fmt.Sprintf("%s, open for %s: %s", x.ID, age, x.Title))
		next = append(next, "ballast explain "+x.ID)
	}
	if wide && len(now.Why) > 0 {
		terminal.Line(w, "Why", strings.Join(now.Why, " "))
	}
	if now.Unwatched { // the other commands need a leader
		next = []string{"ballast run --mode govern --take-over", status.NobodyBalances.Command}
	}
	if len(next) == 0 && now.Severity != status.Info {
		next = []string{"ballast plan --details"}
	}
	fmt.Fprintln(w)
	terminal.Line(w, "Next", cmp.Or(strings.Join(next[:min(len(next), 1)], ""), "Nothing needs your attention."))
	for _, command := range next[min(len(next), 1):] {
		terminal.Line(w, "", command)
	}
}
