package packed

import (
	"fmt"
	"math"
	"reflect"
	"testing"
)

func TestValuesSurviveInAFractionOfTheirSize(t *testing.T) {
	type record struct {
		Name  string
		Rates [3]float64
		Part  *struct{ Rate float64 }
	}
	for _, n := range []int{0, 1, leastPacked - 1, leastPacked, 5000} {
		var values []record
		for i := range n {
			values = append(values, record{Name: fmt.Sprint("persistent://shop/größe/\xff", i),
				Rates: [3]float64{float64(i) / 3, math.Inf(1)}})
			if i%2 == 0 {
				values[i].Part = new(struct{ Rate float64 })
			}
		}
		s := Of(values)
		if s.Len() != n || !reflect.DeepEqual(s.Unpack(), values) {
			t.Errorf("%d values have changed", n)
		}
		if n == 5000 && (s.short != nil || len(s.data) > 20*n) {
			t.Errorf("%d values take %d bytes", n, len(s.data))
		}
	}
}
