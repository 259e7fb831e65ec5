//go:build linux

package scale_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// transfer backs up the jobs and restores them into the other backend. It then migrates them to a new
// store of that backend and back.
func (b *bench) transfer() {
	file := filepath.Join(b.t.TempDir(), "backup")
	b.command("belfry backup", time.Minute, nil, b.store.url, "backup", file)
	info, err := os.Stat(file)
	must(b.t, err)
	b.add("backup size of one job", float64(info.Size())/float64(b.jobs), "bytes", 0, nil)
	with := func(name string, run func(second *bench, other *store)) {
		b.t.Run(name, func(t *testing.T) { // the other store stops when this subtest ends
			second, c := *b, *b.config
			second.t, c.backend = t, c.other
			run(&second, startStore(t, &c))
		})
	}
	with("restore", func(b *bench, other *store) {
		b.command("belfry restore into "+b.other, time.Minute, nil, other.url, "restore", file)
		b.requireAllJobs(other)
	})
	with("migrate", func(b *bench, other *store) {
		b.command("belfry migrate to "+b.other, 3*time.Minute, nil, other.url, "migrate", "--from", b.store.url, "--to", other.url, "--yes", "--allow-unserved")
		b.requireAllJobs(other)
		b.command("belfry backup of "+b.other, time.Minute, nil, other.url, "backup", file)
		b.command("belfry migrate back", 3*time.Minute, nil, other.url, "migrate", "--from", other.url, "--to", b.store.url, "--yes", "--allow-unserved")
		b.requireAllJobs(b.store)
	})
}

func (b *bench) requireAllJobs(s *store) {
	n := 0
	for j, err := range newScheduler(b.t, s.client, nil).Jobs(b.t.Context(), core.JobQuery{Prefix: jobPrefix}) {
		must(b.t, err)
		if j.ID == jobID(n) && !j.Next.IsZero() {
			n++
		}
	}
	if n != b.jobs {
		b.t.Fatalf("the job %s is missing or not scheduled", jobID(n))
	}
}
