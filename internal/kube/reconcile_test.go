package kube

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
)

// steady has three ready pods b-0 to b-2 with the UIDs u0 to u2.
func steady() *Observation {
	o := &Observation{Now: time.UnixMilli(0), AutoDrain: true, Expected: 3, Drains: map[string]engine.DrainOrder{},
		Sets: Sets{{Ref: Ref{"ns", "b"}, Replicas: 3}}}
	for i := range 3 {
		name := fmt.Sprint("b-", i)
		o.Registered = append(o.Registered, name+":80")
		o.Sets[0].Pods = append(o.Sets[0].Pods, Pod{Ref: Ref{"ns", name}, UID: fmt.Sprint("u", i), Ready: true,
			Service: "brokers", IPs: []netip.Addr{netip.AddrFrom4([4]byte{192, 0, 2, byte(i)})}})
	}
	return o
}

func (o *Observation) terminate(ordinal int) {
	o.Sets[0].Pods[ordinal].Terminating, o.Sets[0].Pods[ordinal].Ready = true, false
}

// events change a steady cluster. Unless they name an ordinal, they concern b-2.
var events = map[string]func(*Observation){
	"terminate0":   func(o *Observation) { o.terminate(0) },
	"terminate1":   func(o *Observation) { o.terminate(1) },
	"terminate":    func(o *Observation) { o.terminate(2) },
	"drained":      func(o *Observation) { o.Drains["b-2:80"] = engine.DrainOrder{Owner: "pod/ns/b-2/u2"} },
	"operator":     func(o *Observation) { o.Drains["b-2:80"] = engine.DrainOrder{} },
	"decommission": func(o *Observation) { o.Drains["b-2:80"], o.Expected = engine.DrainOrder{Decommission: true}, 2 },
	"told": func(o *Observation) {
		o.Drains["b-2:80"] = engine.DrainOrder{TerminatingUntil: o.Now.UnixMilli() + 1}
	},
	"unregister": func(o *Observation) { o.Registered = o.Registered[:2] },
	"readdress":  func(o *Observation) { o.Registered[2] = "192.0.2.2:80" },
	"replace":    func(o *Observation) { o.Sets[0].Pods[2].UID = "new" },
	"unready":    func(o *Observation) { o.Sets[0].Pods[2].Ready = false },
	"remove":     func(o *Observation) { o.Sets[0].Pods = o.Sets[0].Pods[:2] },
	"shrink":     func(o *Observation) { o.Sets[0].Replicas-- },
	"shift":      func(o *Observation) { o.Sets[0].FirstOrdinal = 1 },
	"second-set": func(o *Observation) { o.Sets = append(o.Sets, Set{Ref: Ref{"ns", "b-gold"}, Replicas: 2}) },
	"foreign":    func(o *Observation) { o.Registered = append(o.Registered, "vm:80") },
	"api-down":   func(o *Observation) { o.Sets, o.Incomplete = nil, true },
	"incomplete": func(o *Observation) { o.Incomplete = true },
	"disable":    func(o *Observation) { o.AutoDrain = false },
	"late":       func(o *Observation) { o.Now = o.Now.Add(drainExpiry + time.Second) },
}

func describe(p Plan) string {
	var parts []string
	add := func(what string, n int) {
		if n > 0 {
			parts = append(parts, fmt.Sprint(what, " ", n))
		}
	}
	add("expect", p.Expect)
	for i, c := range slices.Concat(p.Undrain, p.Drain) {
		text := "drain " + c.Broker
		if i < len(p.Undrain) {
			text = "un" + text
		}
		if len(c.Also) > 0 {
			text += fmt.Sprint(" avoiding ", c.Also)
		}
		if c.Decommission {
			text += " for good"
		}
		parts = append(parts, text)
	}
	add("release", len(p.Undrainable))
	add("warn", len(p.Warnings))
	return strings.ReplaceAll(strings.Join(parts, ", "), ":80", "")
}

func TestReconcile(t *testing.T) {
	for given, want := range map[string]string{
		"unready":                         "",
		"terminate":                       "drain b-2",
		"terminate disable":               "",
		"terminate unregister":            "release 1",
		"terminate terminate1":            "drain b-1 avoiding [b-2], drain b-2 avoiding [b-1]",
		"terminate terminate1 terminate0": "release 3, warn 3",
		"terminate0 shift":                "drain b-0 for good",

		"drained terminate late":                "",
		"drained terminate unregister":          "release 1",
		"drained terminate unregister late":     "undrain b-2 for good, release 1",
		"drained replace unready":               "",
		"drained replace unregister":            "",
		"drained replace terminate":             "",
		"drained replace":                       "undrain b-2",
		"drained replace readdress":             "undrain b-2 for good",
		"drained replace terminate0 terminate1": "undrain b-2, drain b-0 avoiding [b-1], drain b-1 avoiding [b-0]",
		"drained remove unregister late":        "undrain b-2 for good",
		"drained api-down":                      "",
		"drained api-down late":                 "undrain b-2",
		"drained terminate disable":             "undrain b-2",

		"shrink terminate":                 "expect 2, drain b-2 for good",
		"shrink drained remove":            "expect 2",
		"shrink drained remove unregister": "expect 2, undrain b-2 for good",
		"shrink disable":                   "expect 2",
		"shrink foreign":                   "warn 1",
		"shrink terminate incomplete":      "drain b-2 for good",
		"second-set":                       "expect 5",

		"shrink shrink terminate":            "expect 1, drain b-2 avoiding [b-1] for good",
		"shrink shrink shrink terminate":     "drain b-2 for good",
		"shrink shrink shift terminate":      "expect 1, drain b-2 avoiding [b-0] for good",
		"shrink shrink second-set terminate": "drain b-2 avoiding [b-1] for good",
		"shrink terminate0":                  "expect 2, drain b-0",
		"shrink shrink terminate terminate0": "expect 1, drain b-0 avoiding [b-2], drain b-2 avoiding [b-0] for good",

		"operator terminate":             "drain b-2",
		"told terminate":                 "",
		"told terminate late":            "drain b-2",
		"operator replace late":          "",
		"operator terminate0 terminate1": "release 2, warn 2",
		"decommission":                   "",
	} {
		o := steady()
		for _, name := range strings.Fields(given) {
			events[name](o)
		}
		if got := describe(Reconcile(*o)); got != want {
			t.Errorf("%s: got %q, want %q", given, got, want)
		}
	}
}

func TestFind(t *testing.T) {
	sets := append(steady().Sets, Set{Pods: []Pod{
		{Ref: Ref{"other", "b-0"}, UID: "twin", IPs: []netip.Addr{netip.MustParseAddr("2001:db8::1")}}}})
	for broker, want := range map[string]string{
		"b-1:80": "u1", "b-10:80": "", "b-1.example.com:80": "u1", "": "",
		"192.0.2.1:80": "u1", "[2001:db8::1]:80": "twin", "2001:db8::1:80": "twin",
		"b-1.brokers.ns:80": "u1", "b-1.brokers.staging:80": "", "b-1.brokers.staging.svc.cluster.local:80": "",
		"b-0:80": "", "b-0.brokers.ns.svc:80": "u0", "b-0.brokers.other.svc.cluster.local:80": "twin",
	} {
		got := ""
		if _, pod := sets.Find(broker); pod != nil {
			got = pod.UID
		}
		if got != want {
			t.Errorf("%q runs in pod %q, want %q", broker, got, want)
		}
	}
}
