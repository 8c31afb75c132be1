package valuediff

import (
	"errors"
	"math"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

type leaf struct {
	Text  string
	Small float32
	Pair  [2]int8
}

type tree struct {
	Flag    bool
	Count   uint64
	Rate    float64
	Raw     []byte
	Leaves  []leaf
	Lists   [][]bool
	ByKey   map[int8]*leaf
	Pointer *leaf
}

type private struct {
	self    *private
	rates   []float64
	cause   error
	dynamic any
	hook    func()
}

func testCodec() *Codec {
	c := &Codec{}
	c.Register(&leaf{})
	Substitute(c, error.Error, func(text string) (error, error) { return errors.New(text), nil })
	return c
}

func TestPatchReproducesValueAndKeepsOriginal(t *testing.T) {
	c, trees := testCodec(), rapid.Make[tree]()
	rapid.Check(t, func(t *rapid.T) {
		before, after := trees.Draw(t, "before"), trees.Draw(t, "after")
		original, _ := c.Dump(&before)
		patch, err := c.Diff(&before, &after)
		if err != nil {
			t.Fatal(err)
		}
		got := before
		if _, err := c.Apply(&got, patch); err != nil || !reflect.DeepEqual(got, after) {
			t.Fatalf("patch %s gave %+v, %v", patch, got, err)
		}
		if now, _ := c.Dump(&before); now != original {
			t.Fatalf("Apply changed the original to %s", now)
		}
		if patch, _ := c.Diff(&got, &after); patch != "{}" {
			t.Fatalf("equal values differ by %s", patch)
		}
	})
}

func TestDumpKeepsPrivateFieldsAndCycles(t *testing.T) {
	c := testCodec()
	in := &private{rates: []float64{math.NaN(), math.Inf(-1)}, cause: errors.New("x"), dynamic: &leaf{Text: "y"}}
	in.self = in
	patch, err := c.Dump(&in)
	if err != nil {
		t.Fatal(err)
	}
	var got *private
	if _, err := c.Apply(&got, patch); err != nil {
		t.Fatal(err)
	}
	if got.self != got || !math.IsNaN(got.rates[0]) || !math.IsInf(got.rates[1], -1) || got.cause.Error() != "x" ||
		!reflect.DeepEqual(got.dynamic, in.dynamic) {
		t.Errorf("%s gave %+v", patch, got)
	}
}

func TestNothingIsDroppedSilently(t *testing.T) {
	c, cyclic := testCodec(), &private{}
	cyclic.self = cyclic
	for name, value := range map[string]*private{"func": {hook: func() {}}, "type": {dynamic: 1}, "cycle": cyclic} {
		if _, err := c.Diff(nil, value); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
	want := []string{"valuediff.private.dynamic", "valuediff.private.hook"}
	if got := c.Unsupported(reflect.TypeFor[private]()); !slices.Equal(got, want) {
		t.Errorf("Unsupported = %v", got)
	}
	if got, err := c.Apply(&leaf{}, `{"Gone":1}`); err != nil || !slices.Equal(got, []string{"valuediff.leaf.Gone"}) {
		t.Errorf("unknown fields = %v, %v", got, err)
	}
}

func FuzzApply(f *testing.F) {
	f.Add(`{"Leaves":{"len":99999999999}}`)
	f.Add(`{"Raw":"AA==","Leaves":[{"Pair":{"len":2,"1":3}}],"ByKey":[[1,{"$id":0,"value":{}}],[2]],"Rate":"NaN"}`)
	c := testCodec()
	f.Fuzz(func(t *testing.T, patch string) {
		var first, second tree
		if _, err := c.Apply(&first, patch); err != nil {
			return
		}
		encoded, _ := c.Diff(nil, &first)
		_, err := c.Apply(&second, encoded)
		if again, _ := c.Diff(nil, &second); err != nil || again != encoded {
			t.Errorf("%s came back as %s, %v", encoded, again, err)
		}
	})
}
