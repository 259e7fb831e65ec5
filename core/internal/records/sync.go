package records

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

const (
	syncFormat = 1

	// maxRanks is the number of declarations that a set's record remembers.
	maxRanks = 500

	// SyncRollbackDelay is how long newer declarations must have no pod before an older one is
	// applied.
	SyncRollbackDelay = time.Minute

	// syncStaleReads is the age below which a scan may miss a write; see core.Store.
	syncStaleReads = 2 * time.Second
)

// A Sync says which declaration of a set is in effect. The record is not in the due index.
// The JSON names are part of the stored format.
type Sync struct {
	Format int    `json:"f"`
	Name   string `json:"name"`

	// Ranks orders the declarations by hash. A newer declaration has a higher rank. Ranks are
	// derived from the store's clock, so the rank that a pod remembers stays comparable after the
	// store loses the record.
	Ranks   map[string]clock.Micros `json:"ranks"`
	Current string                  `json:"current"` // hash of the declaration in effect

	// Generation increases when Current changes, and when a pod may have written outdated jobs.
	Generation uint64       `json:"gen"`
	At         clock.Micros `json:"at"`                // when the latest attempt began or finished
	Done       bool         `json:"done,omitempty"`    // an attempt of this generation has finished
	Partial    bool         `json:"partial,omitempty"` // that attempt left rejected or removed jobs, or a removed job may be back
	Early      bool         `json:"early,omitempty"`   // an attempt began before all jobs had arrived from a migration (R33)
	Announced  bool         `json:"live,omitempty"`    // a pod has published Current in its heartbeat

	// Release identifies the program that has declared Current. Mixed is true while some jobs may still
	// have the definitions of another program.
	Release string `json:"release,omitempty"`
	Mixed   bool   `json:"mixed,omitempty"`

	// Pauses holds the pauses of removed jobs, which apply again if a rollback declares those jobs.
	Pauses map[string]jobtype.Paused `json:"pauses,omitempty"`

	// Renamed maps new job IDs to former IDs, so that a rollback can undo the renaming. Inherited holds,
	// by new ID, the state of a job whose former ID may already be deleted.
	Renamed   map[string]string            `json:"renamed,omitempty"`
	Inherited map[string]*step.Inheritance `json:"inherited,omitempty"`

	// RepeatAt is the time at which Current must be applied once more. It is set if Current
	// replaced a declaration whose writes may still have been in flight.
	RepeatAt clock.Micros `json:"repeat,omitempty"`
}

// ShortHash returns the hash that identifies a declaration or a set's name.
func ShortHash(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:10])
}

// NextRank returns a rank that is higher than all known ranks.
func (r *Sync) NextRank(now clock.Micros) clock.Micros {
	for _, rank := range r.Ranks {
		now = max(now, rank+1)
	}
	return now
}

// Begin records the start of an attempt to apply the given declaration.
func (r *Sync) Begin(hash, release string, rank, now clock.Micros) {
	if r.Current != hash {
		writesInFlight := !r.Done || r.RepeatAt != 0 || now-r.At < clock.FromDuration(syncStaleReads)
		if r.Current != "" && writesInFlight {
			r.RepeatAt = now + clock.FromDuration(SyncRollbackDelay)
		}
		r.Mixed = r.Mixed || r.Current != "" && r.Release != release
		r.Current = hash
		r.Announced = false
		r.Generation++
	} else if r.RepeatAt <= now {
		r.RepeatAt = 0
	}
	r.Release = release
	r.At = now
	r.Done = false
	r.SetRank(hash, rank)
}

// SetRank stores a declaration's rank. If the record is full, it forgets the oldest declaration
// that is not in effect.
func (r *Sync) SetRank(hash string, rank clock.Micros) {
	r.Ranks[hash] = rank
	if len(r.Ranks) > maxRanks {
		others := slices.DeleteFunc(slices.Collect(maps.Keys(r.Ranks)), func(h string) bool { return h == hash || h == r.Current })
		delete(r.Ranks, slices.MinFunc(others, func(a, b string) int { return cmp.Compare(r.Ranks[a], r.Ranks[b]) }))
	}
}

// MarkPartial is the change function of an update of the record of a set. It makes the
// next call of core.Scheduler.Sync look for jobs to remove, even if the declaration is unchanged.
func MarkPartial(_ int, rec *storetype.Record, _ *meta.Move) (*storetype.Op, error) {
	r, err := DecodeSync(rec)
	if err != nil || r.Name == "" || r.Partial { // a set without a readable record has nothing to mark
		return storeio.NoWrite()
	}
	r.Partial = true
	return storeio.Rewrite(rec, format.MarshalPlain(r)), nil
}

// SyncKey returns the key of the named set's record.
func SyncKey(name string) string { return keyspace.SyncPrefix + ShortHash([]byte(name)) }

// DecodeSync decodes the record of a set. A missing or sealed record yields an empty value.
func DecodeSync(rec *storetype.Record) (*Sync, error) {
	r := &Sync{Format: syncFormat, Ranks: map[string]clock.Micros{}}
	if rec.Version == 0 || meta.IsSealed(rec.State) {
		return r, nil
	}
	err := json.Unmarshal(rec.State, r)
	if r.Format > syncFormat {
		return nil, fmt.Errorf("the set's record has format version %d, but this build supports only versions up to %d: %w", r.Format, syncFormat, errs.ErrFormat)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot decode the record %s: %w", rec.Key, err)
	}
	return r, nil
}

// UpdateSync passes the named set's record to change, and writes the record if change returns true.
// change may be called more than once.
func UpdateSync(ctx context.Context, client *storeio.Client, name string, change func(*Sync) (bool, error)) error {
	return client.Update(ctx, storeio.Update{
		Keys: []string{SyncKey(name)},
		Change: func(_ int, rec *storetype.Record, _ *meta.Move) (*storetype.Op, error) {
			r, err := DecodeSync(rec)
			if err != nil {
				return nil, err
			}
			r.Name = name
			if write, err := change(r); err != nil || !write {
				return nil, err
			}
			return &storetype.Op{New: storetype.Record{State: format.MarshalPlain(r)}}, nil
		},
	})
}

// MayHaveJobsOfOthers reports whether the set's jobs may have been declared by another program than the
// one with the given declaration and release.
func (r *Sync) MayHaveJobsOfOthers(hash, release string) bool {
	return r.Mixed || r.Current != "" && r.Current != hash && r.Release != release
}

// maxPausesSize is the part of a set's record that the pauses may use, in bytes.
const maxPausesSize = 16 << 10

// RememberPauses adds pauses. If they do not all fit, it drops the oldest, and returns the IDs of those.
func (r *Sync) RememberPauses(pauses map[string]jobtype.Paused) (dropped []string) {
	all := map[string]jobtype.Paused{}
	maps.Copy(all, r.Pauses)
	maps.Copy(all, pauses)
	newestFirst := func(a, b string) int { return cmp.Or(all[b].Since.Compare(all[a].Since), cmp.Compare(a, b)) }
	size := 0
	for _, id := range slices.SortedFunc(maps.Keys(all), newestFirst) {
		if size += len(format.MarshalPlain([]any{id, all[id]})); size > maxPausesSize {
			delete(all, id)
			dropped = append(dropped, id)
		}
	}
	r.Pauses = all
	return dropped
}
