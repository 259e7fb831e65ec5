package core

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
)

const (
	syncPrefix = "sync/" // followed by the hash of the set's name
	syncFormat = 1

	// maxRanks is the number of declarations that a set's record remembers.
	maxRanks = 500
)

// A syncRecord says which declaration of a set is in effect. The record is not in the due index.
// The JSON names are part of the stored format.
type syncRecord struct {
	Format int    `json:"f"`
	Name   string `json:"name"`

	// Ranks orders the declarations by hash. A newer declaration has a higher rank. Ranks are
	// derived from the store's clock, so the rank that a pod remembers stays comparable after the
	// store loses the record.
	Ranks   map[string]micros `json:"ranks"`
	Current string            `json:"current"` // hash of the declaration in effect

	// Generation increases when Current changes, and when a pod may have written outdated jobs.
	Generation uint64 `json:"gen"`
	At         micros `json:"at"`                // when the latest attempt began or finished
	Done       bool   `json:"done,omitempty"`    // an attempt of this generation has finished
	Partial    bool   `json:"partial,omitempty"` // that attempt left rejected or removed jobs, or a removed job may be back
	Early      bool   `json:"early,omitempty"`   // an attempt began before all jobs had arrived from a migration (R33)
	Announced  bool   `json:"live,omitempty"`    // a pod has published Current in its heartbeat

	// RepeatAt is the time at which Current must be applied once more. It is set if Current
	// replaced a declaration whose writes may still have been in flight.
	RepeatAt micros `json:"repeat,omitempty"`
}

// shortHash returns the hash that identifies a declaration or a set's name.
func shortHash(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:10])
}

// nextRank returns a rank that is higher than all known ranks.
func (r *syncRecord) nextRank(now micros) micros {
	for _, rank := range r.Ranks {
		now = max(now, rank+1)
	}
	return now
}

// begin records the start of an attempt to apply the given declaration.
func (r *syncRecord) begin(hash string, rank, now micros) {
	if r.Current != hash {
		if r.Current != "" && (!r.Done || r.RepeatAt != 0 || now-r.At < toMicros(syncStaleReads)) {
			r.RepeatAt = now + toMicros(syncRollbackDelay)
		}
		r.Current, r.Announced = hash, false
		r.Generation++
	} else if r.RepeatAt <= now {
		r.RepeatAt = 0
	}
	r.At, r.Done = now, false
	r.setRank(hash, rank)
}

// setRank stores a declaration's rank. If the record is full, it forgets the oldest declaration
// that is not in effect.
func (r *syncRecord) setRank(hash string, rank micros) {
	r.Ranks[hash] = rank
	if len(r.Ranks) > maxRanks {
		others := slices.DeleteFunc(slices.Collect(maps.Keys(r.Ranks)), func(h string) bool { return h == hash || h == r.Current })
		delete(r.Ranks, slices.MinFunc(others, func(a, b string) int { return cmp.Compare(r.Ranks[a], r.Ranks[b]) }))
	}
}

// markPartial is a change function for [endpoint.update] that applies to the record of a set. It makes the
// next call of Sync look for jobs to remove, even if the declaration is unchanged.
func markPartial(_ int, rec *Record) (*Op, error) {
	var r syncRecord
	if json.Unmarshal(rec.State, &r) != nil || r.Format > syncFormat || r.Partial {
		return noWrite()
	}
	r.Partial = true
	return rewrite(rec, marshalPlain(&r)), nil
}

// updateRecord reads the set's record and passes it to change. If change returns true, the record
// is written with compare-and-set. After a conflict, change is called again.
func (set *jobSet) updateRecord(ctx context.Context, change func(*syncRecord) (bool, error)) error {
	stripes, err := set.s.stripeCount(ctx)
	if err != nil {
		return err
	}
	key := syncPrefix + set.id
	for ctx.Err() == nil {
		recs, err := set.s.store.Get(ctx, GetQuery{Keys: []string{key}})
		if err != nil {
			return err
		}
		old := recs[0]
		if err := set.s.checkShared(ctx, &old); err != nil {
			return err
		}
		r := syncRecord{Format: syncFormat, Name: set.name, Ranks: map[string]micros{}}
		if old.Version != 0 && !isSealed(old.State) {
			err = json.Unmarshal(old.State, &r)
		}
		if r.Format > syncFormat {
			return fmt.Errorf("the set's record has format version %d, but this build supports only versions up to %d: %w", r.Format, syncFormat, ErrFormat)
		}
		if err != nil {
			return fmt.Errorf("cannot decode the record %s: %w", key, err)
		}
		if write, err := change(&r); err != nil || !write {
			return err
		}
		old.Key, old.Stripe = key, StripeOf(key, stripes)
		state := marshalPlain(&r)
		result, err := applyOne(ctx, set.s.store, Op{Old: old, New: Record{Key: key, Stripe: old.Stripe, State: state}})
		if err != nil || !errors.Is(result.Err, ErrConflict) {
			return errors.Join(err, result.Err)
		}
		if bytes.Equal(result.Current.State, state) {
			return nil // the response to this write was lost, or another pod made the same change
		}
	}
	return ctx.Err()
}
