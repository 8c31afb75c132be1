package doctor

import (
	"fmt"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/kube"
)

// Kubernetes is the area of the broker StatefulSets. It is checked only when they are configured.
const Kubernetes = "kubernetes"

// shutdownSeconds is what a broker needs after the hook: the whole grace period of Pulsar's chart.
const shutdownSeconds = 30

// Findings about the broker StatefulSets.
var (
	KubeNoPod = plan.Code{ID: "KUBE_BROKER_WITHOUT_POD",
		Template: "the broker matches no pod of the configured StatefulSets"}
	KubeNoHook = plan.Code{ID: "KUBE_PRESTOP_MISSING",
		Template: "Ballast's preStop hook or its time limit is missing, so the broker stops before it is drained"}
	KubeShortGrace = plan.Code{ID: "KUBE_GRACE_PERIOD_SHORT",
		Template: "the grace period is {grace}s, but the hook and the broker's shutdown can take {needed}s"}
	KubeLosesDNS = plan.Code{ID: "KUBE_DNS_NOT_PUBLISHED",
		Template: "Service {service} drops a terminating pod's DNS name, so its broker cannot be reached for the drain"}
	KubeNoCPULimit = plan.Code{ID: "KUBE_CPU_LIMIT_MISSING",
		Template: "{count} of {brokers} broker pods, including {pod}, have no CPU limit and report their node's cores " +
			"as their capacity; this distorts fair shares and headroom, and no scale-in is recommended"}
	KubeNotDraining = plan.Code{ID: "KUBE_AUTO_DRAIN_INACTIVE",
		Template: "automatic drains are enabled, but the mode is {mode}"}
)

// KubernetesFacts describe the broker StatefulSets.
type KubernetesFacts struct {
	Sets      kube.Sets
	AutoDrain bool
	LosesDNS  map[kube.Ref]bool
	// Capacities are the entries of ballastCapacityOverridesFile.
	Capacities map[string]load.Capacity
}

func (c *checker) kubernetes() {
	k := c.Kubernetes
	if k == nil {
		return
	}
	for _, b := range c.Brokers {
		if _, pod := k.Sets.Find(b.ID); pod == nil {
			c.add(Kubernetes, Warning, b.ID, KubeNoPod.Because(),
				"add its StatefulSet to ballastKubeStatefulSets (pulsar.statefulSets in the chart)")
		}
	}
	c.cpuLimits()
	if !k.AutoDrain {
		c.fine(Kubernetes, "every broker has a pod; automatic drains are disabled")
		return
	}
	if c.Mode != "govern" {
		c.add(Kubernetes, Warning, "", KubeNotDraining.Because(plan.S("mode", c.Mode)), "set ballastMode=govern")
	}
	for _, set := range k.Sets {
		if k.LosesDNS[set.Ref] {
			c.add(Kubernetes, Warning, set.Ref.String(), KubeLosesDNS.Because(plan.S("service", set.Service)),
				"set spec.publishNotReadyAddresses=true on the Service")
		}
		if why, advice := checkShutdown(set.Shutdown); !why.IsZero() {
			c.add(Kubernetes, Warning, set.Ref.String(), why, advice)
			continue
		}
		for _, pod := range set.Pods {
			if why, _ := checkShutdown(pod.Shutdown); !why.IsZero() {
				c.add(Kubernetes, Warning, pod.Ref.String(), why, "the pod is outdated: run ballast rollout restart")
			}
		}
	}
	c.fine(Kubernetes, "every broker pod has the preStop hook and a sufficient grace period")
}

// cpuLimits warns about brokers whose CPU capacity is set neither on their pod nor in the overrides.
func (c *checker) cpuLimits() {
	ids := c.BrokerIDs()
	pods := c.Kubernetes.Sets.Unlimited(ids, c.Kubernetes.Capacities)
	if len(pods) > 0 {
		c.add(Load, Warning, "", KubeNoCPULimit.Because(plan.N("count", len(pods)), plan.N("brokers", len(c.Brokers)),
			plan.S("pod", pods[0])), `set broker.resources.limits.cpu in Pulsar's chart, or put the cores that a broker `+
			`can rely on in ballastCapacityOverridesFile, as {"*": {"cpu": 400}} for four`)
	}
}

func checkShutdown(s kube.Shutdown) (why plan.Reason, advice string) {
	switch needed := s.HookSeconds + shutdownSeconds; {
	case s.HookSeconds == 0:
		return KubeNoHook.Because(), "apply deploy/kubernetes/broker-prestop.yaml with kubectl patch"
	case s.GraceSeconds < needed:
		return KubeShortGrace.Because(plan.N("grace", s.GraceSeconds), plan.N("needed", needed)),
			fmt.Sprintf("set broker.gracePeriod=%d in Pulsar's chart, or lower BALLAST_DRAIN_SECONDS", needed)
	}
	return plan.Reason{}, ""
}
