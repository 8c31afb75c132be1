// Package brokername shortens broker IDs for display and resolves the short names that users type.
package brokername

import (
	"fmt"
	"net"
	"strings"
)

// Names are broker ids without what all of them end in.
type Names struct {
	Suffix string // "" if they have none in common
}

// Of finds the suffix that the given broker IDs share.
func Of(ids []string) Names {
	if len(ids) < 2 {
		return Names{}
	}
	suffix := ids[0]
	ip := false
	for _, id := range ids {
		for !strings.HasSuffix(id, suffix) {
			suffix = suffix[1:]
		}
		host, _, _ := net.SplitHostPort(id)
		ip = ip || net.ParseIP(host) != nil
	}
	begin := ".:"
	if ip {
		begin = ":"
	}
	if i := strings.IndexAny(suffix, begin); i >= 0 && !strings.Contains(suffix[i:], "]") {
		return Names{Suffix: suffix[i:]}
	}
	return Names{}
}

// Resolve returns the ID of the broker that typed names, by its short name or a prefix of its host. An unknown name is
// returned unchanged. An ambiguous name is an error that mentions the argument what.
func Resolve(what, typed string, ids []string) (string, error) {
	var found []string
	n := Of(ids)
	for _, id := range ids {
		switch {
		case id == typed, n.Short(id) == typed:
			return id, nil
		case strings.HasPrefix(id, typed+"."), strings.HasPrefix(id, typed+":"):
			found = append(found, id)
		}
	}
	switch len(found) {
	case 0:
		return typed, nil
	case 1:
		return found[0], nil
	}
	return "", fmt.Errorf("%s is %q: it must name one broker, and may be %s", what, typed, strings.Join(found, " or "))
}

// Short are brokers as people call them, without the domain that all of them share.
func Short(ids []string) []string {
	n, out := Of(ids), make([]string, len(ids))
	if !strings.HasPrefix(n.Suffix, ".") {
		return ids
	}
	for i := range ids {
		out[i] = n.Short(ids[i])
	}
	return out
}

// Short is the name of a broker.
func (n Names) Short(id string) string { return strings.TrimSuffix(id, n.Suffix) }

// In is a text without the domain that all brokers share. A port alone stays: a text may be about it.
func (n Names) In(text string) string {
	if !strings.HasPrefix(n.Suffix, ".") {
		return text
	}
	return strings.ReplaceAll(text, n.Suffix, "")
}
