package core_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
)

func ExampleScheduler_Sync() {
	ctx := context.Background()
	store := memory.New()
	defer store.Close()
	s, err := core.New(store, &core.Options{Version: "1.4.0"})
	if err != nil {
		log.Panic(err)
	}

	jobs := []core.Job{
		{ID: "digest", Schedule: core.Every(time.Hour)},
		{ID: "cleanup", Schedule: core.Every(24 * time.Hour)},
	}
	if _, err := s.Sync(ctx, "billing", jobs, nil); err != nil {
		log.Panic(err)
	}

	// A later declaration no longer has the second job.
	result, err := s.Sync(ctx, "billing", jobs[:1], nil)
	if err != nil {
		log.Panic(err)
	}
	fmt.Println("removed:", result.Removed)
	// Output: removed: [cleanup]
}
