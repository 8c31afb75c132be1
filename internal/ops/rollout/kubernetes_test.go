package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/kube"
)

// fakePods has the StatefulSets "broker" and "broker-gold", each with one up-to-date pod.
type fakePods struct {
	sets      kube.Sets
	refusals  []error // of the next evictions
	evictions int
}

func newFakePods() (*fakePods, *statefulSets) {
	f := new(fakePods)
	for _, name := range []string{"broker", "broker-gold"} {
		f.sets = append(f.sets, kube.Set{Ref: kube.Ref{Namespace: "pulsar", Name: name}, Replicas: 1, Observed: true,
			OnDelete: true, Revision: name, Pods: []kube.Pod{
				{Ref: kube.Ref{Namespace: "pulsar", Name: name + "-0"}, UID: name, Revision: name, Ready: true}}})
	}
	return f, &statefulSets{api: f, limit: time.Minute}
}

func (f *fakePods) Read(context.Context, []kube.Ref) (kube.Sets, error) { return f.sets, nil }

func (f *fakePods) Evict(context.Context, *kube.Pod) error {
	if f.evictions++; f.evictions <= len(f.refusals) {
		return f.refusals[f.evictions-1]
	}
	f.sets[0].Pods = nil
	return nil
}

func (f *fakePods) CanEvict(context.Context, *kube.Pod) error { return errors.Join(f.refusals...) }

func TestBrokerThatCannotBeEvictedIsNotDrained(t *testing.T) {
	for _, refusal := range []error{errors.New("forbidden"), kube.ErrEvictionBlocked} {
		synctest.Test(t, func(t *testing.T) {
			pods, s := newFakePods()
			pods.refusals = []error{refusal}
			var f fake
			r := f.rollout()
			r.Restarter, r.Brokers = s, []Broker{{ID: "broker-0:80"}}
			if err := r.Run(t.Context()); !errors.Is(err, refusal) || f.done != nil {
				t.Errorf("error %v after %v", err, f.done)
			}
		})
	}
}

func TestSelectPods(t *testing.T) {
	for want, change := range map[string]func(*fakePods, *Options){
		"restart [], skip [], want 2, done true":  func(*fakePods, *Options) {},
		"restart [broker-gold-0:80],":             func(f *fakePods, _ *Options) { f.sets[1].Revision = "new" },
		"restart [broker-0:80 broker-gold-0:80],": func(_ *fakePods, o *Options) { o.All = true },
		"skip [broker-gold-0:80], want 0":         func(f *fakePods, _ *Options) { f.sets = f.sets[:1] },
		"want 2, done false":                      func(f *fakePods, _ *Options) { f.sets[0].Pods[0].Ready = false },
		"want 3, done false":                      func(f *fakePods, _ *Options) { f.sets[0].Replicas = 2 },
		"check kube-controller-manager":           func(f *fakePods, _ *Options) { f.sets[0].Observed = false },
		"updateStrategy to OnDelete": func(f *fakePods, _ *Options) {
			f.sets[0].Revision, f.sets[0].OnDelete = "new", false
		},
		"has no pod": func(_ *fakePods, o *Options) { o.Brokers = []string{"broker-0.broker.staging.svc:80"} },
	} {
		synctest.Test(t, func(t *testing.T) {
			f, s := newFakePods()
			var o Options
			var p Plan
			change(f, &o)
			ids, err := p.selectPods(t.Context(), s, o, []string{"broker-0:80", "broker-gold-0:80"})
			got := fmt.Sprintf("restart %v, skip %v, want %d, done %t", ids, p.Skipped, p.Want, p.Done())
			if err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestEvictionIsRetriedOnlyWhileBlocked(t *testing.T) {
	denied := errors.New("forbidden")
	for _, c := range []struct {
		refusals  []error
		evictions int
		want      error
	}{
		{[]error{kube.ErrEvictionBlocked}, 2, nil},
		{[]error{denied}, 1, denied},
		{slices.Repeat([]error{kube.ErrEvictionBlocked}, 100), 61, kube.ErrEvictionBlocked},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, s := newFakePods()
			f.refusals = c.refusals
			if err := s.Restart(t.Context(), "broker-0:80"); !errors.Is(err, c.want) || f.evictions != c.evictions {
				t.Errorf("%v after %d evictions, want %v after %d", err, f.evictions, c.want, c.evictions)
			}
		})
	}
}

func TestUnreadyPodBlocksTheRollout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pods, s := newFakePods()
		pods.sets[1].Pods[0].Ready = false
		var f fake
		r := f.rollout()
		r.Restarter = s
		if err := r.Run(t.Context()); !strings.Contains(fmt.Sprint(err), "broker-gold-0 is not ready") || f.done != nil {
			t.Errorf("error %v after %v", err, f.done)
		}
	})
}
