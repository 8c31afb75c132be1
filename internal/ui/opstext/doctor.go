package opstext

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/ops/doctor"
	"github.com/ballast-lb/ballast/internal/ops/tail"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Diagnosis prints the doctor's findings, most severe first.
func Diagnosis(w io.Writer, cluster, version string, findings []doctor.Finding) {
	wrong := map[doctor.Severity]int{}
	for _, f := range findings {
		wrong[f.Severity]++
	}
	answer := "Nothing is wrong"
	partly := slices.ContainsFunc(findings, func(f doctor.Finding) bool { return f.Why.Code == doctor.PartlyChecked.ID })
	if n, m := wrong[doctor.Error], wrong[doctor.Warning]; n+m > 0 {
		answer = units.Count(n, "error") + ", " + units.Count(m, "warning")
	} else if partly {
		answer = "0 errors, 0 warnings, but topics were only partly checked"
	}
	if cluster+version != "" { // both are unknown if access is denied
		answer += fmt.Sprintf(": cluster %s, Pulsar %s", cluster, version)
	}
	fmt.Fprintf(w, "%s.\n\n", answer)
	list := slices.Clone(findings)
	slices.SortStableFunc(list, doctor.BySeverity)
	t := terminal.NewTable(w)
	for _, f := range list {
		why := f.Why.Readable()
		if f.Severity != doctor.OK {
			why = strings.TrimSpace(strings.Join([]string{f.Why.Code, f.About}, " ")) + ": " + why
		}
		fmt.Fprintf(t, "%s\t%s\t%s\n", f.Severity, f.Area, why)
		if f.Advice != "" {
			fmt.Fprintf(t, "\t\t-> %s\n", f.Advice)
		}
		if f.Anomaly == nil {
			continue
		}
		for _, r := range f.Anomaly.Evidence {
			at, ignored := time.UnixMilli(r.At).UTC().Format(tail.TimeLayout), ""
			if r.Ignored {
				ignored = ", ignored"
			}
			fmt.Fprintf(t, "\t\t%s %s v%d %s -> %s by %s (%s%s)\n", at, r.State, r.Version,
				cmp.Or(r.Source, "-"), cmp.Or(r.Destination, "-"), cmp.Or(r.Producer, "-"), r.Rule, ignored)
		}
	}
	t.Flush()
}
