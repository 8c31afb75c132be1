package hindsight

import "testing"

// Two high readings in a row replace the minute's mean only if they are a surge.
func TestOnlyASurgeOutweighsTheMean(t *testing.T) {
	for high, want := range map[float32]float32{120: 105, 200: 200} {
		var b history
		var got []float32
		for i, rate := range []float32{100, 100, 100, 100, 100, 100, high, high} {
			got = b.smooth([]float32{rate}, int64(i)*10_000, 10_000, nil)
		}
		if got[0] != want {
			t.Errorf("a rise from 100 to %v counts as %v, want %v", high, got[0], want)
		}
	}
}
