package kube

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
)

// watchLagSeconds is how long a hook waits for Ballast to see its pod terminating. The hook also runs when a liveness
// probe restarts the container, and no drain follows then.
const watchLagSeconds = 10

// PreStop answers a broker's preStop hook at GET /prestop/{uid}?waited=SECONDS: 202 to keep waiting, 200 to stop.
// It is read-only and, like the probes, needs no credentials.
func (c *Controller) PreStop(w http.ResponseWriter, r *http.Request) {
	text := cmp.Or(r.URL.Query().Get("waited"), "0")
	waited, err := strconv.Atoi(text)
	if err != nil {
		http.Error(w, fmt.Sprintf("waited is %q: it must be a number of seconds", text), http.StatusBadRequest)
		return
	}
	stop, why := c.canStop(r.PathValue("uid"), waited)
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if !stop {
		w.WriteHeader(http.StatusAccepted)
	}
	fmt.Fprintln(w, why)
}

func (c *Controller) canStop(uid string, waited int) (stop bool, why string) {
	if !c.AutoDrain {
		return true, "automatic drains are disabled"
	}
	// The last known pods count here: a drain that has started continues while the API server is down.
	var sets Sets
	c.mu.Lock()
	for _, w := range c.watched {
		sets = append(sets, w.set)
	}
	why = c.undrainable[uid]
	c.mu.Unlock()
	if why != "" {
		return true, why
	}
	unmatched := false
	for _, d := range c.Engine.Progress() {
		_, pod := sets.Find(d.Broker)
		if pod != nil && pod.UID == uid && !d.Gone {
			return d.Empty(), fmt.Sprintf("bundles left to move: %d", d.Leave+d.Wait)
		}
		unmatched = unmatched || pod == nil && !d.Empty()
	}
	if _, incomplete := c.sets(); incomplete && unmatched {
		return false, "Kubernetes cannot be watched, and a drain in progress may be this pod's"
	}
	for _, set := range sets {
		if slices.ContainsFunc(set.Pods, func(p Pod) bool { return p.UID == uid && p.Terminating }) {
			return false, "waiting for the leader to start the drain"
		}
	}
	// An instance that has just started knows no pods yet, and must not cut the leader's drain short.
	return waited >= watchLagSeconds && len(sets) == len(c.Refs), "the pod is not known to be terminating"
}
