package core

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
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

// markPartial is the change function of an update of the record of a set. It makes the
// next call of Sync look for jobs to remove, even if the declaration is unchanged.
func markPartial(_ int, rec *Record, _ *move) (*Op, error) {
	r, err := decodeSync(rec)
	if err != nil || r.Name == "" || r.Partial { // a set without a readable record has nothing to mark
		return noWrite()
	}
	r.Partial = true
	return rewrite(rec, marshalPlain(r)), nil
}

// syncKey returns the key of the named set's record.
func syncKey(name string) string { return syncPrefix + shortHash([]byte(name)) }

// decodeSync decodes the record of a set. A missing or sealed record yields an empty value.
func decodeSync(rec *Record) (*syncRecord, error) {
	r := &syncRecord{Format: syncFormat, Ranks: map[string]micros{}}
	if rec.Version == 0 || isSealed(rec.State) {
		return r, nil
	}
	err := json.Unmarshal(rec.State, r)
	if r.Format > syncFormat {
		return nil, fmt.Errorf("the set's record has format version %d, but this build supports only versions up to %d: %w", r.Format, syncFormat, ErrFormat)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot decode the record %s: %w", rec.Key, err)
	}
	return r, nil
}

// updateSync passes the named set's record to change, and writes the record if change returns true.
// change may be called more than once.
func updateSync(ctx context.Context, client *storeCalls, name string, change func(*syncRecord) (bool, error)) error {
	return client.update(ctx, update{
		keys: []string{syncKey(name)},
		change: func(_ int, rec *Record, _ *move) (*Op, error) {
			r, err := decodeSync(rec)
			if err != nil {
				return nil, err
			}
			r.Name = name
			if write, err := change(r); err != nil || !write {
				return nil, err
			}
			return &Op{New: Record{State: marshalPlain(r)}}, nil
		},
	})
}
