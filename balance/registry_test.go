package balance

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/settings"
)

func TestRegistry(t *testing.T) {
	make := func(*settings.Settings) Shedder { return nil }
	r := Registry{Shedders: []Entry[NewShedder]{
		{Name: "TransferShedder", Class: "org.example.TransferShedder", Managers: []string{"Extensible"}, New: make},
		{Name: "ThresholdShedder", Class: "org.example.ThresholdShedder", Managers: []string{"Modular"}, New: make},
		{Name: "Own", Managers: []string{"Modular", "Extensible"}, New: make},
	}}
	for _, tc := range []struct{ name, manager, want, fault string }{
		{"TransferShedder", "Extensible", "TransferShedder", ""},
		{"transfershedder", "Extensible", "TransferShedder", ""},
		{"org.example.TransferShedder", "Extensible", "TransferShedder", ""},
		{"own", "Modular", "Own", ""},
		{"org.example.ThresholdShedder", "Extensible", "",
			"works with the Modular load manager, not with Extensible: use one of TransferShedder, Own"},
		{"ThresholdSheder", "Modular", "",
			`shedding strategy for the Modular load manager is "ThresholdSheder": it must be one of ThresholdShedder, Own`},
		{"", "Modular", "", `is "": it must be one of`},
	} {
		e, err := r.Shedder(tc.name, tc.manager)
		switch {
		case tc.fault == "" && (err != nil || e.Name != tc.want):
			t.Errorf("%q for %s is %q, %v; want %q", tc.name, tc.manager, e.Name, err, tc.want)
		case tc.fault != "" && (err == nil || !strings.Contains(err.Error(), tc.fault)):
			t.Errorf("%q for %s: error is %v; want %q in it", tc.name, tc.manager, err, tc.fault)
		}
	}
}
