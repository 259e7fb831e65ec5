// Package lanewait lets package belfrytest ask the engine how long its waiting tasks need no pod, without
// adding that question to the API of package core.
package lanewait

import (
	"context"
	"time"
)

// Idle returns how long no task in the store of a *core.Scheduler needs a pod, apart from the tasks in job
// queues. A time below least may be reported as 0. Package core sets the function.
var Idle func(ctx context.Context, scheduler any, least time.Duration) (time.Duration, error) //nolint:gochecknoglobals // set once
