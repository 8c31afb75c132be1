package kube

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// newSet keeps only the pods that the StatefulSet owns: its selector can also match those of another set.
func newSet(s *appsv1.StatefulSet, pods []corev1.Pod) Set {
	set := Set{
		Ref: Ref{s.Namespace, s.Name}, Replicas: 1, Service: s.Spec.ServiceName,
		Observed: s.Status.ObservedGeneration >= s.Generation, Revision: s.Status.UpdateRevision,
		OnDelete: s.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType,
		Shutdown: newShutdown(&s.Spec.Template.Spec),
	}
	if s.Spec.Replicas != nil {
		set.Replicas = int(*s.Spec.Replicas)
	}
	if s.Spec.Ordinals != nil {
		set.FirstOrdinal = int(s.Spec.Ordinals.Start)
	}
	for i := range pods {
		if metav1.IsControlledBy(&pods[i], s) {
			set.Pods = append(set.Pods, newPod(&pods[i]))
		}
	}
	slices.SortFunc(set.Pods, func(a, b Pod) int { return cmp.Compare(a.Name, b.Name) })
	return set
}

func newPod(p *corev1.Pod) Pod {
	pod := Pod{
		Ref: Ref{p.Namespace, p.Name}, UID: string(p.UID), Service: p.Spec.Subdomain,
		Revision: p.Labels[appsv1.StatefulSetRevisionLabel], Terminating: p.DeletionTimestamp != nil,
		Shutdown: newShutdown(&p.Spec), NoCPULimit: lacksCPULimit(p),
		Node: p.Spec.NodeName, Zone: p.Labels[corev1.LabelTopologyZone],
	}
	pod.Ready = !pod.Terminating && slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
	if p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed {
		return pod // its addresses may already belong to another pod
	}
	for _, a := range p.Status.PodIPs {
		if ip, err := netip.ParseAddr(a.IP); err == nil {
			pod.IPs = append(pod.IPs, ip)
		}
	}
	return pod
}

// lacksCPULimit looks at the broker's container: the one named after the StatefulSet, as in Pulsar's chart, else the
// one that kubectl would choose.
func lacksCPULimit(p *corev1.Pod) bool {
	if r := p.Spec.Resources; len(p.Spec.Containers) == 0 || r != nil && !r.Limits.Cpu().IsZero() {
		return false
	}
	broker := slices.IndexFunc(p.Spec.Containers, func(c corev1.Container) bool {
		owner := metav1.GetControllerOf(p)
		return owner != nil && c.Name == owner.Name
	})
	if broker < 0 {
		broker = slices.IndexFunc(p.Spec.Containers, func(c corev1.Container) bool {
			return c.Name == p.Annotations["kubectl.kubernetes.io/default-container"]
		})
	}
	return p.Spec.Containers[max(broker, 0)].Resources.Limits.Cpu().IsZero()
}

// defaultSeconds finds the time limit that the hook uses without its variable. The first release's hook has none.
var defaultSeconds = regexp.MustCompile(`\$\{BALLAST_DRAIN_SECONDS:-(\d+)\}`)

// newShutdown recognizes the hook of deploy/kubernetes/broker-prestop.yaml.
func newShutdown(spec *corev1.PodSpec) Shutdown {
	s := Shutdown{GraceSeconds: corev1.DefaultTerminationGracePeriodSeconds}
	if spec.TerminationGracePeriodSeconds != nil {
		s.GraceSeconds = int(*spec.TerminationGracePeriodSeconds)
	}
	for _, c := range spec.Containers {
		if l := c.Lifecycle; l == nil || l.PreStop == nil || l.PreStop.Exec == nil ||
			!strings.Contains(strings.Join(l.PreStop.Exec.Command, " "), "/prestop/") {
			continue
		}
		var seconds string
		if m := defaultSeconds.FindStringSubmatch(strings.Join(c.Lifecycle.PreStop.Exec.Command, " ")); m != nil {
			seconds = m[1]
		}
		named := !spec.HostNetwork // otherwise the host name is the node's, and does not identify the pod
		for _, v := range c.Env {
			if named = named || v.Name == "BALLAST_POD_UID"; v.Name == "BALLAST_DRAIN_SECONDS" {
				seconds = cmp.Or(v.Value, seconds)
			}
		}
		if n, err := strconv.Atoi(seconds); err == nil && named {
			s.HookSeconds = max(n, 0)
		}
	}
	return s
}
