package advise

import (
	"strings"

	"github.com/ballast-lb/ballast/balance/settings"
)

// Measure is what a strategy compares brokers by.
type Measure string

// The measures.
const (
	Nothing    Measure = ""
	Usage      Measure = "usage"
	MsgRate    Measure = "message rate"
	Throughput Measure = "throughput"
)

// MeasureOf is what a strategy (short name or Pulsar's class name) compares brokers by; Nothing if it takes turns or is
// not known.
func MeasureOf(strategy string, s *settings.Settings) Measure {
	switch strategy[strings.LastIndexByte(strategy, '.')+1:] {
	case "TransferShedder", "ThresholdShedder", "OverloadShedder", "AvgShedder", "LeastResourceUsageWithWeight",
		"leastLoadedServer":
		return Usage
	case "LeastLongTermMessageRate", "LeastLongTermMessageRateDocumented", "leastMsgPerSecond":
		return MsgRate
	case "UniformLoadShedder":
		if s.LoadBalancerMsgRateDifferenceShedderThreshold > 0 {
			return MsgRate
		}
		return Throughput
	}
	return Nothing
}
