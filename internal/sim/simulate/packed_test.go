package simulate

import (
	"reflect"
	"testing"

	"github.com/ballast-lb/ballast/topics/event"
)

func TestPackedReportsDecodeLikeJSON(t *testing.T) {
	var stats event.NamespaceBundleStats
	for i, fields := 0, reflect.ValueOf(&stats).Elem(); i < fields.NumField(); i++ { // also any that is added later
		if f := fields.Field(i); f.CanFloat() {
			f.SetFloat(float64(i+1) / 3)
		} else {
			f.SetInt(int64(i - 5))
		}
	}
	for _, top := range [][]event.BundleLoad{{}, {{BundleName: "a/b/0x00000000_0xffffffff", Stats: stats}, {}}} {
		packed := packTop(top)
		want, errJSON := unpackTop(encode(event.TopBundlesLoadData{TopBundlesLoadData: top}))
		if got, err := unpackTop(packed); err != nil || errJSON != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("packed: %+v, %v; JSON: %+v, %v", got, err, want, errJSON)
		}
		for n := range packed {
			if _, err := unpackTop(packed[:n]); err == nil {
				t.Errorf("the first %d of %d bytes decode", n, len(packed))
			}
		}
	}
}
