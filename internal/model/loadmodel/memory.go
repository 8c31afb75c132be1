package loadmodel

import "github.com/ballast-lb/ballast/topics/event"

// Memory returns the weighted utilization of a broker's fuller kind of memory, as a fraction, and which kind that is.
func (s *Scale) Memory(broker int) (float64, event.Resource) { return s.memoryOf(broker) }
