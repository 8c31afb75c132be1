package brokername

import "cmp"

// Compare orders the brokers of a StatefulSet by ordinal: broker-9 before broker-10.
func Compare(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }
