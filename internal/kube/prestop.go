package kube

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"
)

const (
	// watchLagSeconds is how long a hook waits for Ballast to see its pod terminating, if the pod cannot be read.
	watchLagSeconds = 10
	// readLimit is below the 3s that a hook waits for one answer.
	readLimit = 2 * time.Second
)

// PreStop answers a broker's preStop hook at GET /prestop/{uid}?waited=SECONDS: 202 to keep waiting, 200 to stop.
// The pod's host name can stand in for its UID. It is read-only and, like the probes, needs no credentials.
func (c *Controller) PreStop(w http.ResponseWriter, r *http.Request) {
	text := cmp.Or(r.URL.Query().Get("waited"), "0")
	waited, err := strconv.Atoi(text)
	if err != nil {
		http.Error(w, fmt.Sprintf("waited is %q: it must be a number of seconds", text), http.StatusBadRequest)
		return
	}
	stop, why := c.answer(r.Context(), r.PathValue("uid"), waited)
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if !stop {
		w.WriteHeader(http.StatusAccepted)
	}
	fmt.Fprintln(w, why)
}

// answer decides for the pod with a UID or host name. If StatefulSets in several namespaces have a pod of that name,
// the hook waits for all of them.
func (c *Controller) answer(ctx context.Context, key string, waited int) (stop bool, why string) {
	if !c.AutoDrain {
		return true, "automatic drains are disabled"
	}
	// The last known pods count here: a drain that has started continues while the API server is down.
	var sets Sets
	var pods []Pod
	host := parseAddress(key + ":0")
	c.mu.Lock()
	for _, w := range c.watched {
		sets = append(sets, w.set)
		for _, p := range w.set.Pods {
			if p.UID == key || host.matches(&p) {
				pods = append(pods, p)
			}
		}
	}
	c.mu.Unlock()
	if len(pods) == 0 {
		return c.canStop(ctx, sets, Pod{UID: key}, waited)
	}
	for _, pod := range pods {
		if stop, why = c.canStop(ctx, sets, pod, waited); !stop {
			return false, why
		}
	}
	c.released(pods)
	return true, why
}

// canStop decides for one pod. A pod without a name is unknown.
func (c *Controller) canStop(ctx context.Context, sets Sets, pod Pod, waited int) (stop bool, why string) {
	c.mu.Lock()
	why = c.undrainable[pod.UID]
	c.mu.Unlock()
	if why != "" {
		return true, why
	}
	if pod.Name != "" && !pod.Terminating {
		// The kubelet also runs the hook for a failed liveness probe, a node shutdown or a node-pressure eviction.
		// No drain follows, and the grace period can be short.
		ctx, cancel := context.WithTimeout(ctx, readLimit)
		defer cancel()
		deleted, err := c.Deleted(ctx, pod.Ref)
		if err == nil && !deleted {
			return true, "the pod is not being deleted"
		}
		pod.Terminating = deleted
	}
	unmatched := false
	for _, d := range c.Engine.Progress() {
		_, drained := sets.Find(d.Broker)
		if drained != nil && drained.UID == pod.UID && !d.Gone {
			return d.Empty(), fmt.Sprintf("bundles left to move: %d", d.Leave+d.Wait)
		}
		unmatched = unmatched || drained == nil && !d.Empty()
	}
	if _, incomplete := c.sets(); incomplete && unmatched {
		return false, "Kubernetes cannot be watched, and a drain in progress may be this pod's"
	}
	if pod.Terminating {
		return false, "waiting for the leader to start the drain"
	}
	// An instance that has just started knows no pods yet, and must not cut the leader's drain short.
	return waited >= watchLagSeconds && len(sets) == len(c.Refs), "the pod is not known to be terminating"
}
