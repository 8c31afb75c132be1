// Package annex lets a type of the public library carry a value of an internal type without adding to its API.
package annex

// Slot holds one value. A type embeds it under an unexported alias, and so becomes a Holder. Copies share the value.
type Slot struct{ value any }

func (s *Slot) slot() *Slot { return s }

// Holder is a pointer to a type that embeds a Slot.
type Holder interface{ slot() *Slot }

// Set replaces a holder's value.
func Set(h Holder, value any) { h.slot().value = value }

// Get returns a holder's value, or the zero value if it has none of that type.
func Get[T any](h Holder) T {
	value, _ := h.slot().value.(T)
	return value
}
