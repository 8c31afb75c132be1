package configfile

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"

	"github.com/ballast-lb/ballast/balance/settings"
)

var (
	// Older versions of pulsar-admin print each line as a JSON string.
	quotedLine = regexp.MustCompile(`(?m)^"\w+ {4}.*"$`)
	// Java reads these as keys that nothing uses, so they work as comments.
	foreignComment = regexp.MustCompile(`(?m)^[ \t]*(;|//)`)
	inlineComment  = regexp.MustCompile(`^#|[\s\pZ](#|//|/\*|;|!)`)
)

// properties reads Java properties. Java keeps quotes and inline comments as part of a value, which is rarely what
// the author means. They are errors, so that one broker.conf never means different things to Ballast and to a broker.
func properties(path, text string) (settings.Layer, error) {
	text = quotedLine.ReplaceAllStringFunc(text, func(line string) string {
		if plain, err := strconv.Unquote(line); err == nil {
			return plain
		}
		return line
	})
	if adminOutput.MatchString(text) && strings.Contains(text, "    Optional") {
		text = strings.ReplaceAll(text, `\`, `\\`) // pulsar-admin does not escape values
	}
	entries, err := settings.ParseProperties(path, foreignComment.ReplaceAllString(text, "#"))
	if err != nil {
		return settings.Layer{}, err
	}
	layer, err := newLayer(settings.ScopeProperties, entries)
	faults := []error{err}
	for _, e := range layer.Entries {
		k, known := settings.Lookup(e.Key)
		value := strings.TrimSpace(e.Text)
		switch {
		case !known:
		case value == "" && k.Default != "" && k.Type != settings.TypeList && strings.HasPrefix(k.Name, "ballast"):
			warn(&layer, "EMPTY_VALUE", e, fmt.Sprintf("%s has no value and is ignored; its default is %s", e.Key, k.Default))
		case strings.TrimLeft(value, quotes) != value:
			faults = append(faults, fmt.Errorf("%s: the value of %s is in quotes, which properties files keep as part of "+
				"the value: remove them", e.Where, e.Key))
		case !inlineComment.MatchString(value) || exists(value):
		case k.Name == "authParams": // a password may contain anything
			warn(&layer, "INLINE_COMMENT", e, "authParams seems to end in an inline comment, which is part of its value")
		default:
			faults = append(faults, fmt.Errorf("%s: %s has an inline comment, which properties files keep as part of "+
				"the value: move it to its own line", e.Where, describe(k, value)))
		}
	}
	return layer, errors.Join(faults...)
}

// describe names a setting, with its value if that cannot contain a credential.
func describe(k settings.Key, value string) string {
	if k.Own() && k.Type == settings.TypeString {
		return k.Name
	}
	return fmt.Sprintf("%s=%q", k.Name, value)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
