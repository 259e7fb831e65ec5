// Archiveaudit creates and edits a job in memory, and writes the audit entries to the archive that its
// argument names. The tests build it with the packages of a release.
package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
)

func main() {
	if err := run(core.WithActor(context.Background(), "alice"), os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, location string) error {
	s, err := core.New(memory.New(), nil)
	if err != nil {
		return err
	}
	for _, timeout := range []time.Duration{time.Hour, time.Minute} {
		if err := s.Put(ctx, core.Job{ID: "report", Schedule: core.Manual(), Timeout: timeout}); err != nil {
			return err
		}
	}
	var entries []core.AuditEntry
	for entry, err := range s.Audit(ctx, core.AuditQuery{}) {
		if err != nil {
			return err
		}
		entries = append(entries, entry)
	}
	a, err := archive.Open(location, nil)
	if err != nil {
		return err
	}
	return archive.NewWriter(a, nil).KeepAudit(ctx, entries)
}
