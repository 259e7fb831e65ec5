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

func ExampleScheduler_Sync_rename() {
	ctx := context.Background()
	store := memory.New()
	defer store.Close()
	s, err := core.New(store, nil)
	if err != nil {
		log.Panic(err)
	}
	if err := s.Put(ctx, core.Job{ID: "digest", Schedule: core.Every(24 * time.Hour)}); err != nil {
		log.Panic(err)
	}
	if err := s.Pause(ctx, "digest", "sends duplicates", time.Time{}); err != nil {
		log.Panic(err)
	}

	jobs := []core.Job{{ID: "daily-digest", Schedule: core.Every(24 * time.Hour)}}
	_, err = s.Sync(ctx, "billing", jobs, &core.SyncOptions{Renamed: map[string]string{"daily-digest": "digest"}})
	if err != nil {
		log.Panic(err)
	}

	job, err := s.Job(ctx, "daily-digest")
	if err != nil {
		log.Panic(err)
	}
	fmt.Println("paused:", job.Paused.Reason)
	// Output:
	// paused: sends duplicates
}
