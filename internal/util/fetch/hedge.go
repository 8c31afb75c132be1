package fetch

import (
	"context"
	"sync"
	"time"
)

// Hedge calls try for 0 to n-1 until one call returns true, and returns that call's number, or -1. Call i+1 starts when
// a call fails, or after call i has run for delay(i). A slow call keeps running beside the later ones, and all have
// ended when Hedge returns. After ctx has ended, only call 0 is still started.
func Hedge(ctx context.Context, n int, delay func(i int) time.Duration, try func(ctx context.Context, i int) bool) int {
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	const failed = -1
	ended := make(chan int, n)
	for next, running := 0, 0; ; {
		var slow <-chan time.Time
		if i := next; i < n && (i == 0 || ctx.Err() == nil) {
			calls.Go(func() {
				if try(ctx, i) {
					ended <- i
				} else {
					ended <- failed
				}
			})
			next, running = next+1, running+1
			slow = time.After(delay(i))
		}
		if running == 0 {
			return failed
		}
		select {
		case <-slow:
		case i := <-ended:
			if i != failed {
				return i
			}
			running--
		}
	}
}
