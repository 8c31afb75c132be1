package doctor_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/kube"
	"github.com/ballast-lb/ballast/internal/ops/doctor"
)

func TestKubernetes(t *testing.T) {
	for want, change := range map[string]func(*doctor.Facts, *kube.Set){
		"OK":                             func(*doctor.Facts, *kube.Set) {},
		"":                               func(f *doctor.Facts, _ *kube.Set) { f.Kubernetes = nil },
		"KUBE_PRESTOP_MISSING ns/b":      func(_ *doctor.Facts, s *kube.Set) { s.Shutdown.HookSeconds = 0 },
		"KUBE_PRESTOP_MISSING ns/b-0":    func(_ *doctor.Facts, s *kube.Set) { s.Pods[0].Shutdown.HookSeconds = 0 },
		"KUBE_GRACE_PERIOD_SHORT ns/b":   func(_ *doctor.Facts, s *kube.Set) { s.Shutdown.GraceSeconds-- },
		"KUBE_DNS_NOT_PUBLISHED ns/b":    func(f *doctor.Facts, s *kube.Set) { f.Kubernetes.LosesDNS[s.Ref] = true },
		"KUBE_BROKER_WITHOUT_POD b-0:80": func(_ *doctor.Facts, s *kube.Set) { s.Pods = nil },
		"KUBE_AUTO_DRAIN_INACTIVE":       func(f *doctor.Facts, _ *kube.Set) { f.Mode = "advise" },
	} {
		shutdown := kube.Shutdown{GraceSeconds: 150, HookSeconds: 120}
		sets := kube.Sets{{Ref: kube.Ref{Namespace: "ns", Name: "b"}, Shutdown: shutdown,
			Pods: []kube.Pod{{Ref: kube.Ref{Namespace: "ns", Name: "b-0"}, Shutdown: shutdown}}}}
		facts := doctor.Facts{Mode: "govern", Brokers: []balance.Broker{{ID: "b-0:80"}},
			Kubernetes: &doctor.KubernetesFacts{Sets: sets, AutoDrain: true, LosesDNS: map[kube.Ref]bool{}}}
		change(&facts, &sets[0])
		got := ""
		for _, f := range doctor.Check(facts) {
			if f.Area == doctor.Kubernetes {
				got += strings.TrimSpace(f.Why.Code + " " + f.About)
			}
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestPodWithoutCPULimit(t *testing.T) {
	for name, tc := range map[string]struct {
		unlimited, warns bool
		overrides        map[string]load.Capacity
	}{
		"limit":                  {},
		"no limit":               {true, true, nil},
		"override for all":       {true, false, map[string]load.Capacity{"*": {CPU: 400}}},
		"own override":           {true, false, map[string]load.Capacity{"b-0:80": {CPU: 400}}},
		"own entry without CPUs": {true, true, map[string]load.Capacity{"*": {CPU: 400}, "b-0:80": {BandwidthIn: 1e6}}},
	} {
		sets := kube.Sets{{Pods: []kube.Pod{{Ref: kube.Ref{Namespace: "ns", Name: "b-0"}, NoCPULimit: tc.unlimited}}}}
		findings := doctor.Check(doctor.Facts{Brokers: []balance.Broker{{ID: "b-0:80"}},
			Kubernetes: &doctor.KubernetesFacts{Sets: sets, Capacities: tc.overrides}})
		warns := slices.ContainsFunc(findings, func(f doctor.Finding) bool { return f.Why.Code == "KUBE_CPU_LIMIT_MISSING" })
		if warns != tc.warns {
			t.Errorf("%s: %+v", name, findings)
		}
	}
}
