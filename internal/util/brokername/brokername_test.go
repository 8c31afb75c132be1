package brokername

import "testing"

func TestResolve(t *testing.T) {
	ids := []string{"a.x:80", "a.b.x:80", "c-1.x:80", "c-10.x:80"}
	for typed, want := range map[string]string{
		"a": "a.x:80", "a.b": "a.b.x:80", "a.b.x": "a.b.x:80", "c-1": "c-1.x:80", "c-1.x:80": "c-1.x:80", "c": "c",
	} {
		if id, err := Resolve("BROKER", typed, ids); id != want || err != nil {
			t.Errorf("%s is %q, %v; want %s", typed, id, err, want)
		}
	}
	if id, err := Resolve("--to", "a", []string{"a.x:80", "a.y:80"}); err == nil {
		t.Errorf("one of two is %s", id)
	}
}
