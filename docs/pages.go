package docs

import "embed"

// Pages has the manual and the list of reason codes, from which `ballast explain` quotes. Its content can change.
//
//go:embed *.md reference/reason-codes.md
var Pages embed.FS
