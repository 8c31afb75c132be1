package loadmodel

import "math"

// NICPrices returns the fitted price, to two decimals.
func (s *Scale) NICPrices() NICPrices {
	bytes := func(price float64) float64 { return math.Round(100*price/kbitPerByte) / 100 }
	return NICPrices{bytes(s.inPerByte), bytes(s.outPerByte), bytes(s.outPerByteIn),
		math.Round(meanTraffic(s.latest).Bytes())}
}
