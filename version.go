package ballast

import (
	_ "embed"
	"regexp"
)

// Helm needs the version as a literal in this file, so the program and the packages take it from there too.
//
//go:embed deploy/chart/Chart.yaml
var chart string

// Version returns the release number of this library and of the program, such as "1.0.0".
func Version() string {
	return regexp.MustCompile(`(?m)^version: &version (\S+)`).FindStringSubmatch(chart)[1]
}
