package evaluator

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
)

// Parallel calls f(0) … f(n-1) on up to the given number of goroutines and returns the error of the
// lowest i that failed. After a failure, or once ctx is done, it starts no further calls.
func Parallel(ctx context.Context, goroutines, n int, f func(i int) error) error {
	errs := make([]error, n)
	var next atomic.Int64
	var stop atomic.Bool
	var wg sync.WaitGroup
	for range min(goroutines, n) {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && !stop.Load() && ctx.Err() == nil; i = int(next.Add(1)) - 1 {
				if errs[i] = f(i); errs[i] != nil {
					stop.Store(true)
				}
			}
		})
	}
	wg.Wait()
	return cmp.Or(append(errs, ctx.Err())...)
}
