package transfer

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
)

// Info describes a backup.
type Info struct {
	ID        string    `json:"id"`
	Time      time.Time `json:"time"`      // when the backup began, on the store's clock
	Jobs      int       `json:"jobs"`      // jobs and tasks
	Records   int       `json:"records"`   // all records, including the jobs
	Incidents int       `json:"incidents"` // entries of the incident log
}

func (i *Info) count(it *admintype.Item, progress func(jobs int)) {
	if it.Record.Key == "" {
		i.Incidents += len(it.History)
		return
	}
	if i.Records++; admin.HoldsJob(&it.Record) {
		if i.Jobs++; progress != nil {
			progress(i.Jobs)
		}
	}
}

// BackupOptions configures [Backup].
type BackupOptions struct {
	Progress func(jobs int) // called with the number of jobs written so far
}

// Backup writes everything durable in the store to w. After an error, the data in w cannot be restored.
//
// Pods may keep running. Each record is consistent in itself, but different records are read at
// different times. Backup returns [core.ErrMigrating] or [core.ErrMigrated] if some jobs may be in
// another store.
func Backup(ctx context.Context, store core.Store, w io.Writer, o BackupOptions) (Info, error) {
	s, err := client(store)
	if err != nil {
		return Info{}, err
	}
	now, err := s.Now(ctx)
	if err != nil {
		return Info{}, err
	}
	info := Info{ID: strings.ToLower(rand.Text()[:16]), Time: now}
	out, err := newWriter(w, header{ID: info.ID, Time: now, Skew: time.Until(now).Microseconds()})
	if err != nil {
		return Info{}, err
	}
	defer out.release()
	for it, err := range s.Internals().Transfer.Items(ctx) {
		if err == nil {
			err = out.write(&it)
		}
		if err != nil {
			return Info{}, err
		}
		info.count(&it, o.Progress)
	}
	return info, out.finish()
}

// Verify reads a whole backup and checks its format and checksum. The error for a truncated or corrupt
// backup wraps [core.ErrInvalid].
func Verify(ctx context.Context, r io.Reader) (Info, error) {
	in, err := newReader(r)
	if err != nil {
		return Info{}, err
	}
	defer in.release()
	info := Info{ID: in.header.ID, Time: in.header.Time}
	for it, err := range in.items {
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			return Info{}, err
		}
		info.count(&it, nil)
	}
	return info, nil
}

// RestoreOptions configures [Restore].
type RestoreOptions struct {
	Merge     bool // see [admintype.LoadOptions.Merge]
	RunMissed bool // see [admintype.LoadOptions.RunMissed]

	Progress func(jobs, total int) // called with the number of jobs read so far
}

// Restored is the result of [Restore].
type Restored struct {
	Info

	Kept int `json:"kept"` // jobs that the store already had

	Omitted string `json:"omitted,omitempty"` // see [admintype.Loaded.Omitted]

	Gaps *admintype.LoadGaps `json:"gaps,omitempty"` // nil if there are none

	// TokenWarning names the tokens that are valid after the restore; see [TokenWarning]. It is empty
	// if there are none, and with [RestoreOptions.Merge], which adds no tokens.
	TokenWarning string `json:"token_warning,omitempty"`
}

// Restore writes a backup to the store. It reads r twice from its current position, because it
// verifies the whole backup before it changes anything. An interrupted Restore continues when it is
// called again with the same backup.
//
// Restore returns [core.ErrExists] if the store already has jobs, unless o.Merge is set. The notifier's
// jobs, the jobs of a standby and the jobs of sets that were first declared after the backup do not count.
// A run that was in progress during the backup is handled as if its pod had died. Locks and group
// slots are free.
//
// Tokens that were revoked after the backup become valid again, so check [Restored.TokenWarning].
func Restore(ctx context.Context, store core.Store, r io.ReadSeeker, o RestoreOptions) (Restored, error) {
	start, err := r.Seek(0, io.SeekCurrent)
	if err != nil {
		return Restored{}, fmt.Errorf("read the backup: %w", err)
	}
	info, err := Verify(ctx, r)
	if err != nil {
		return Restored{}, err
	}
	if _, err := r.Seek(start, io.SeekStart); err != nil {
		return Restored{}, fmt.Errorf("read the backup: %w", err)
	}
	in, err := newReader(r)
	if err != nil {
		return Restored{}, err
	}
	defer in.release()
	s, err := client(store)
	if err != nil {
		return Restored{}, err
	}
	items := func(yield func(admintype.Item, error) bool) {
		var read Info
		for it, err := range in.items {
			if err == nil && o.Progress != nil {
				read.count(&it, func(jobs int) { o.Progress(jobs, info.Jobs) })
			}
			if !yield(it, err) {
				return
			}
		}
	}
	loaded, err := s.Internals().Transfer.Restore(ctx, items, admintype.LoadOptions{
		Name: "backup " + info.ID, Total: info.Jobs, Merge: o.Merge, RunMissed: o.RunMissed,
		OldTime: time.Now().Add(time.Duration(in.header.Skew) * time.Microsecond), Taken: info.Time,
	})
	restored := Restored{Info: info, Kept: loaded.Kept, Omitted: loaded.Omitted, Gaps: loaded.Gaps}
	if err == nil && !o.Merge {
		restored.TokenWarning = TokenWarning(ctx, store, info.Time)
	}
	return restored, err
}

func client(store core.Store) (*core.Scheduler, error) {
	return core.New(store, &core.Options{Name: "transfer", Logger: slog.New(slog.DiscardHandler)})
}
