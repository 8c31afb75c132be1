package kube

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestCPULimitIsThatOfTheBrokersContainer(t *testing.T) {
	cpu := corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("500m")}
	limit, request, controls := corev1.ResourceRequirements{Limits: cpu}, corev1.ResourceRequirements{Requests: cpu}, true
	for name, tc := range map[string]struct {
		corev1.PodSpec
		lacks bool
	}{
		"request only": {corev1.PodSpec{Containers: []corev1.Container{{Name: "b", Resources: request}}}, true},
		"another name": {corev1.PodSpec{Containers: []corev1.Container{{Name: "x", Resources: limit}, {Name: "y"}}}, false},
		"limited sidecar": {corev1.PodSpec{Containers: []corev1.Container{{Name: "x", Resources: limit}, {Name: "b"}}},
			true},
		"limited pod": {corev1.PodSpec{Resources: &limit, Containers: []corev1.Container{{Name: "b"}}}, false},
	} {
		pod := corev1.Pod{Spec: tc.PodSpec}
		pod.OwnerReferences = []metav1.OwnerReference{{Name: "b", Controller: &controls}}
		if got := newPod(&pod).NoCPULimit; got != tc.lacks {
			t.Errorf("%s: NoCPULimit is %t", name, got)
		}
	}
}
