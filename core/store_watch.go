package core

import (
	"context"

	"github.com/belfry-io/belfry/core/storetype"
)

// ReportWatchGap reports that [Store.Watch] may have missed changes, so that the pod searches for
// waiting tasks at once. Call it with the context of Watch after dropping a change, and after each
// subscription to a server. It does not block, and any goroutine may call it.
func ReportWatchGap(ctx context.Context) { storetype.WatchGapOf(ctx)() }
