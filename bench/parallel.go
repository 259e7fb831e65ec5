package bench

import (
	"errors"
	"sync"
)

// inParallel calls do concurrently with the numbers 0 to n-1, and returns the errors of all calls.
func inParallel(n int, do func(i int) error) error {
	var wg sync.WaitGroup
	errs := make([]error, n)
	for i := range errs {
		wg.Go(func() { errs[i] = do(i) })
	}
	wg.Wait()
	return errors.Join(errs...)
}
