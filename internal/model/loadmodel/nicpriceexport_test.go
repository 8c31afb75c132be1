package loadmodel

import "math"

// NICPrices returns the fitted price, to two decimals.
func (s *Scale) NICPrices() NICPrices {
	bytes := func(price float64) float64 { return math.Round(100*price/kbitPerByte) / 100 }
	return NICPrices{In: bytes(s.inPerByte), Out: bytes(s.outPerByte), Bookies: bytes(s.outPerByteIn)}
}
