package policy

import (
	"maps"
	"slices"
)

// Definition is a Set as plain data that can be stored: the arguments of New and of its options.
type Definition struct {
	Isolation    []Isolation
	AntiAffinity map[string]string // tenant/ns -> group
	Domains      []Domain
	Unread       map[string]string // tenant/ns, or "" for all -> why its policies could not be read
	Ports        PortPatterns
	Namespaces   []string // all namespaces, sorted; nil = unknown
	ListedAt     int64    // Unix ms when Namespaces were listed
}

// Definition returns a copy of the data that the set was built from.
func (s *Set) Definition() Definition {
	if s == nil {
		return Definition{}
	}
	d := Definition{Isolation: s.Policies(), AntiAffinity: maps.Clone(s.groups), Domains: s.Domains(),
		Unread: maps.Clone(s.unread), Ports: s.ports, ListedAt: s.listed}
	if s.existing != nil {
		d.Namespaces = slices.AppendSeq([]string{}, maps.Keys(s.existing))
		slices.Sort(d.Namespaces)
	}
	return d
}

// Set builds the set that the definition describes.
func (d Definition) Set() *Set {
	opts := []Option{WithPorts(d.Ports)}
	if d.Namespaces != nil {
		opts = append(opts, WithNamespaces(d.Namespaces, d.ListedAt))
	}
	return New(d.Isolation, d.AntiAffinity, d.Domains, d.Unread, opts...)
}
