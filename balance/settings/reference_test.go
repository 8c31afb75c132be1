package settings

import (
	"cmp"
	"fmt"
	"strings"
)

// referenceHead and referenceTail are what the reference says besides the tables.
const (
	referenceHead = `# Settings

Generated from the code. [Configuration](../configuration.md) describes the sources, their precedence and file formats.

## Keys of broker.conf

These are Pulsar's keys with Pulsar's defaults. *Applies* says when a broker picks up a dynamic change: *now* at the
next use; *mixed* partly at once and partly after a restart; *start* when it starts or becomes leader; *restart* means
the key is not dynamic. *Read by*: S Simple, M Modular, X Extensible load manager, H every broker's host usage.
`
	referenceBallast = `
## Ballast's own keys

Durations are written with a unit: ` + "`30s`, `5m`, `1h30m`" + `.
`
	referenceTail = `
## Bandwidth weights

Pulsar once misspelled two keys. The effective weight of inbound bandwidth is ` + "`loadBalancerBandwidthInResourceWeight`" + ` if that is not 1.0, else
` + "`loadBalancerBandwithInResourceWeight`" + `; outbound likewise.
`
)

// Reference is the Markdown reference of all settings, docs/reference/settings.md.
func Reference() string {
	var b strings.Builder
	b.WriteString(referenceHead)
	group := ""
	for _, k := range pulsarKeys {
		if k.Group != group {
			group = k.Group
			fmt.Fprintf(&b, "\n### %s\n\n| key | type | default | unit | allowed | applies | read by | meaning "+
				"|\n|---|---|---|---|---|---|---|---|\n", group)
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s | %s | %s | %s |\n",
			k.Name, k.Type, k.defaults(), k.Unit, k.allowed(), k.Change, strings.Join(strings.Split(k.Users, ""), " "),
			k.meaning())
	}
	b.WriteString(referenceBallast)
	for _, k := range ballastKeys {
		if k.Group != group {
			group = k.Group
			fmt.Fprintf(&b, "\n### %s\n\n| key | type | default | unit | allowed | meaning |\n|---|---|---|---|---|---|\n",
				group)
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s | %s |\n", k.Name, k.Type, code(k.Default), k.Unit, k.allowed(),
			k.meaning())
	}
	b.WriteString(referenceTail)
	return b.String()
}

func (k Key) defaults() string {
	if k.Default == k.Default5 {
		return code(k.Default)
	}
	return cmp.Or(code(k.Default), "none") + "; Pulsar 5: " + cmp.Or(code(k.Default5), "none")
}

func (k Key) allowed() string {
	if len(k.OneOf) > 0 {
		return strings.Join(k.OneOf, ", ")
	}
	return strings.TrimPrefix(strings.TrimSpace(k.rangeText()), "of ")
}

func (k Key) meaning() string {
	text := k.Doc
	if k.Alias != "" {
		text += "; also read as " + code(k.Alias)
	}
	if k.Since != "" {
		text += "; since Pulsar " + k.Since
	}
	if k.Secret {
		text += "; secret"
	}
	return text
}

func code(text string) string {
	if text == "" {
		return ""
	}
	return "`" + text + "`"
}
