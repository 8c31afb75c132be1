package kube

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"
)

// hookCounts compares pod terminations with the hooks that ran to their end. It sees failures that no pod spec shows:
// a wrong address, a network policy, an image without curl.
type hookCounts struct {
	terminations, completed int
	done                    map[string]bool // UIDs of the pods in completed that still exist
}

// observe counts the pods of one StatefulSet that were ready and have begun to terminate.
func (h *hookCounts) observe(before, now []Pod) {
	for _, old := range before {
		i := slices.IndexFunc(now, func(p Pod) bool { return p.UID == old.UID })
		if i < 0 {
			delete(h.done, old.UID)
		} else if old.Ready && now[i].Terminating {
			h.terminations++
		}
	}
}

// released counts the terminating pods whose hook has been told to stop.
func (c *Controller) released(pods []Pod) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hooks.done == nil {
		c.hooks.done = map[string]bool{}
	}
	for _, p := range pods {
		if p.Terminating && !c.hooks.done[p.UID] {
			c.hooks.done[p.UID] = true
			c.hooks.completed++
		}
	}
}

// withoutHook counts the StatefulSets and pods that lack a usable hook while automatic drains are on.
func (c *Controller) withoutHook() (n int) {
	if !c.AutoDrain {
		return 0
	}
	sets, _ := c.sets()
	for _, set := range sets {
		if set.Shutdown.HookSeconds == 0 {
			n++
		}
		for _, p := range set.Pods {
			if p.Shutdown.HookSeconds == 0 {
				n++
			}
		}
	}
	return n
}

// Collector exports the health of the watches and the hooks.
func (c *Controller) Collector(cluster string) prometheus.Collector {
	desc := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, nil, prometheus.Labels{"cluster": cluster})
	}
	failing := desc("ballast_kubernetes_watch_failing",
		"1 while a StatefulSet in ballastKubeStatefulSets cannot be watched.")
	missing := desc("ballast_kubernetes_prestop_missing",
		"Broker StatefulSets and pods without a usable preStop hook, while automatic drains are on.")
	terminations := desc("ballast_kubernetes_pod_terminations_total",
		"Ready broker pods that began to terminate, while automatic drains are on.")
	completed := desc("ballast_kubernetes_prestop_completed_total",
		"Terminating pods whose preStop hook this instance told to stop.")
	return prometheus.CollectorFunc(func(out chan<- prometheus.Metric) {
		var incomplete float64
		if _, is := c.sets(); is {
			incomplete = 1
		}
		c.mu.Lock()
		hooks := c.hooks
		c.mu.Unlock()
		out <- prometheus.MustNewConstMetric(failing, prometheus.GaugeValue, incomplete)
		out <- prometheus.MustNewConstMetric(missing, prometheus.GaugeValue, float64(c.withoutHook()))
		out <- prometheus.MustNewConstMetric(terminations, prometheus.CounterValue, float64(hooks.terminations))
		out <- prometheus.MustNewConstMetric(completed, prometheus.CounterValue, float64(hooks.completed))
	})
}
