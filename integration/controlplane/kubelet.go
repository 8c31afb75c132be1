package controlplane

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/ballast-lb/ballast/integration/harness"
)

const (
	corePath = "/api/v1/namespaces/" + Namespace
	appsPath = "/apis/apps/v1/namespaces/" + Namespace
	podsPath = corePath + "/pods/"
)

// Kubelet runs the pods of one StatefulSet, on the test's goroutine. preStop hooks run on the host.
type Kubelet struct {
	*Plane
	Set   string
	Start func(ordinal int) (ip string) // returns when the container is ready
	Stop  func(ordinal int)             // sends SIGTERM and returns when the container has exited
}

// Settle runs pods until the StatefulSet has no work left.
func (k *Kubelet) Settle(t *testing.T) {
	t.Helper()
	harness.Eventually(t, 15*time.Minute, "the StatefulSet settles", func(ctx context.Context) error {
		var set appsv1.StatefulSet
		must(t, k.request(ctx, http.MethodGet, appsPath+"/statefulsets/"+k.Set, "", &set))
		running, changed := k.Step(t)
		if want, s := *set.Spec.Replicas, set.Status; changed || running != int(want) ||
			s.ObservedGeneration < set.Generation || s.ReadyReplicas != want || s.UpdatedReplicas != want {
			return fmt.Errorf("its status is %+v", s)
		}
		return nil
	})
}

// Step starts pending pods and stops terminating ones. It returns the number of pods that it left alone.
func (k *Kubelet) Step(t *testing.T) (running int, changed bool) {
	t.Helper()
	var pods corev1.PodList
	must(t, k.request(t.Context(), http.MethodGet, podsPath, "", &pods))
	for _, pod := range pods.Items {
		ordinal, err := strconv.Atoi(pod.Labels[appsv1.PodIndexLabel])
		must(t, err)
		switch {
		case pod.DeletionTimestamp != nil:
			preStop(t, &pod)
			k.Stop(ordinal)
			must(t, k.request(t.Context(), http.MethodDelete, podsPath+pod.Name, `{"gracePeriodSeconds": 0}`, nil))
		case pod.Status.Phase == corev1.PodPending:
			must(t, k.request(t.Context(), http.MethodPatch, podsPath+pod.Name+"/status", fmt.Sprintf(
				`{"status": {"phase": "Running", "podIP": %q, "conditions": [{"type": "Ready", "status": "True",
				"lastTransitionTime": %q}]}}`, k.Start(ordinal), time.Now().Format(time.RFC3339)), nil))
		default:
			running++
		}
	}
	return running, running < len(pods.Items)
}

func preStop(t *testing.T, pod *corev1.Pod) {
	t.Helper()
	container := pod.Spec.Containers[0]
	if container.Lifecycle == nil {
		return
	}
	ctx, cancel := context.WithDeadline(t.Context(), pod.DeletionTimestamp.Time)
	defer cancel()
	args := container.Lifecycle.PreStop.Exec.Command
	hook := exec.CommandContext(ctx, args[0], args[1:]...)
	hook.Env = []string{"PATH=" + os.Getenv("PATH"), "HOSTNAME=" + pod.Name}
	for _, v := range container.Env {
		if v.ValueFrom != nil && v.ValueFrom.FieldRef.FieldPath == "metadata.uid" {
			v.Value = string(pod.UID)
		}
		hook.Env = append(hook.Env, v.Name+"="+v.Value)
	}
	started := time.Now()
	if out, err := hook.CombinedOutput(); err != nil {
		t.Errorf("the preStop hook of %s failed: %v: %s", pod.Name, err, out)
	}
	t.Logf("the preStop hook of %s took %v", pod.Name, time.Since(started).Round(100*time.Millisecond))
}

// Evict evicts a pod as kubectl drain does, retrying while the disruption budget refuses.
func (p *Plane) Evict(t *testing.T, pod string) {
	t.Helper()
	harness.Eventually(t, time.Minute, "the eviction is accepted", func(ctx context.Context) error {
		return p.request(ctx, http.MethodPost, podsPath+pod+"/eviction",
			fmt.Sprintf(`{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}}`, pod), nil)
	})
}
