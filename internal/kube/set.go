package kube

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
)

// Ref names a StatefulSet or pod.
type Ref struct{ Namespace, Name string }

func (r Ref) String() string { return r.Namespace + "/" + r.Name }

// Refs parses StatefulSet names of the form name or namespace/name, dropping duplicates.
func (c *Client) Refs(names []string) ([]Ref, error) {
	var refs []Ref
	for _, text := range names {
		ref := Ref{c.namespace, text}
		if namespace, name, ok := strings.Cut(text, "/"); ok {
			ref = Ref{namespace, name}
		}
		switch {
		case ref.Namespace == "":
			return nil, fmt.Errorf("StatefulSet %q has no namespace: write it as NAMESPACE/%s", text, ref.Name)
		case len(validation.IsDNS1123Label(ref.Namespace))+len(validation.IsDNS1123Subdomain(ref.Name)) > 0:
			return nil, fmt.Errorf("StatefulSet %q is not a valid name: use name or namespace/name in lower case", ref)
		case !slices.Contains(refs, ref):
			refs = append(refs, ref)
		}
	}
	return refs, nil
}

// Set is a broker StatefulSet and the pods that it owns.
type Set struct {
	Ref
	Replicas     int
	FirstOrdinal int
	Service      string // the headless Service that gives pods their DNS names
	Observed     bool   // the StatefulSet controller has seen the latest spec, so Revision is current
	Revision     string // of new pods
	OnDelete     bool   // Kubernetes does not restart outdated pods
	Shutdown     Shutdown
	Pods         []Pod // ordered by name
}

// Pod is a broker's pod.
type Pod struct {
	Ref
	UID         string
	Service     string
	IPs         []netip.Addr
	Node        string // "" until it is scheduled
	Zone        string // its own topology.kubernetes.io/zone, which newer clusters copy from the node
	Revision    string
	Ready       bool // false while terminating
	Terminating bool
	NoCPULimit  bool // the broker can use, and reports, every core of its node
	Shutdown    Shutdown
}

// Shutdown describes how a pod is stopped.
type Shutdown struct {
	GraceSeconds int
	HookSeconds  int // the time limit of Ballast's preStop hook; 0 = missing or invalid
}

// ordinal returns the ordinal of a pod name, and false if the set cannot have such a pod.
func (s *Set) ordinal(pod Ref) (int, bool) {
	suffix, ok := strings.CutPrefix(pod.Name, s.Name+"-")
	n, err := strconv.Atoi(suffix)
	return n, ok && err == nil && pod.Namespace == s.Namespace
}

// Keeps reports whether the set replaces this pod when it terminates.
func (s *Set) Keeps(pod Ref) bool {
	n, ok := s.ordinal(pod)
	return ok && n >= s.FirstOrdinal && n < s.FirstOrdinal+s.Replicas
}

// Pod returns the pod of that name, or nil.
func (s *Set) Pod(name string) *Pod {
	if i := slices.IndexFunc(s.Pods, func(p Pod) bool { return p.Name == name }); i >= 0 {
		return &s.Pods[i]
	}
	return nil
}

// Unavailable returns an error naming a pod that is missing, unready or terminating, or nil if there is none.
func (s *Set) Unavailable() error {
	for _, p := range s.Pods {
		if !p.Ready {
			return fmt.Errorf("pod %s is not ready: see kubectl describe pod -n %s %s", p.Ref, p.Namespace, p.Name)
		}
	}
	if len(s.Pods) != s.Replicas {
		return fmt.Errorf("StatefulSet %s has %d of %d pods", s.Ref, len(s.Pods), s.Replicas)
	}
	return nil
}

// Sets are the broker StatefulSets of one Pulsar cluster.
type Sets []Set

// Replicas is the total desired number of pods.
func (sets Sets) Replicas() (n int) {
	for i := range sets {
		n += sets[i].Replicas
	}
	return n
}

// Find returns the pod that runs a broker (host:port) and its set. Both are nil unless exactly one pod matches.
func (sets Sets) Find(broker string) (set *Set, pod *Pod) {
	a := parseAddress(broker)
	for i := range sets {
		for j := range sets[i].Pods {
			if p := &sets[i].Pods[j]; a.matches(p) {
				if pod != nil {
					return nil, nil
				}
				set, pod = &sets[i], p
			}
		}
	}
	return set, pod
}

// address is a broker's advertised host: an IP address or the labels of a DNS name.
type address struct {
	ip     netip.Addr
	labels []string
}

func parseAddress(broker string) address {
	host, _, err := net.SplitHostPort(broker)
	if i := strings.LastIndexByte(broker, ':'); err != nil && i >= 0 {
		host = broker[:i] // IPv6 without brackets
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return address{ip: ip}
	}
	return address{labels: strings.Split(strings.ToLower(host), ".")}
}

// namespace is that of a name of the form pod.service.namespace.svc, or "".
func (a address) namespace() string {
	if len(a.labels) > 3 && a.labels[3] == "svc" {
		return a.labels[2]
	}
	return ""
}

// matches compares everything that the address reveals. A name outside the cluster's DNS reveals only the pod name.
func (a address) matches(p *Pod) bool {
	switch {
	case a.ip.IsValid():
		return slices.Contains(p.IPs, a.ip)
	case a.labels[0] != p.Name:
		return false
	case a.namespace() != "", len(a.labels) == 3 && a.labels[1] == p.Service:
		return a.labels[2] == p.Namespace
	}
	return true
}
