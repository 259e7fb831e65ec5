package postgres

import (
	"bytes"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/transfer"
)

// Package transfer needs nothing but the Store interface. The jobs move while they fire, and then go
// through a backup into the memory backend and back.
func TestTransfer(t *testing.T) {
	t.Parallel()
	srv := start(t)
	from, to := srv.url(srv.place()), srv.url(srv.place())
	old, next := startPods(t, from), startPods(t, to)
	old.schedule(t, 12)
	next.until, next.least, next.most = old.until, old.least, old.most
	if _, err := transfer.Migrate(t.Context(), open(t, from), open(t, to), core.MigrateOptions{}); err != nil {
		t.Fatal(err)
	}
	inTime := time.Now().Before(old.until) // otherwise the old fleet may have run every trigger
	counts := next.counts(t)
	old.stop()
	next.stop()
	for trigger, n := range next.executed {
		if n+old.executed[trigger] != 1 {
			t.Errorf("%s ran %d times in the old fleet and %d times in the new one", trigger, old.executed[trigger], n)
		}
	}
	if ran := len(old.executed) + len(next.executed); uint64(ran) != counts.Fires || inTime && len(next.executed) == 0 {
		t.Errorf("%d runs, %d of them in the new fleet; the counts are %+v", ran, len(next.executed), counts)
	}

	var source core.Store = open(t, to)
	for _, target := range []core.Store{memory.New(), open(t, srv.url(srv.place()))} {
		var file bytes.Buffer
		if _, err := transfer.Backup(t.Context(), source, &file, transfer.BackupOptions{}); err != nil {
			t.Fatal(err)
		}
		if _, err := transfer.Restore(t.Context(), target, bytes.NewReader(file.Bytes()), transfer.RestoreOptions{}); err != nil {
			t.Fatal(err)
		}
		source = target
	}
	var err error
	if next.client, err = core.New(source, nil); err != nil {
		t.Fatal(err)
	}
	if restored := next.counts(t); restored != counts {
		t.Errorf("the restored counts are %+v, want %+v", restored, counts)
	}
}
