package rollout

import (
	"testing"
	"testing/synctest"
	"time"
)

// Each pod is away for 10s, well within the limit. The third one waits for two others, which takes longer.
func TestWaitingForEarlierEvictionsOfABatchIsNoTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pods := new(budgetOfOne)
		r := new(fake).batched("b-0:80", "b-1:80", "b-2:80")
		r.Restarter, r.others = &statefulSets{api: pods, limit: 15 * time.Second}, []string{"a:80"}
		if err := r.Run(t.Context()); err != nil {
			t.Errorf("evicted %v: %v", pods.evicted, err)
		}
	})
}
