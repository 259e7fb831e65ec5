package archive

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/belfry-io/belfry/core"
)

// ledgerKeys starts the keys of ledgers. They share the prefix of the locations, but have no "url" field.
const ledgerKeys = locationPrefix + "ledger-"

var errForeignLedger = errors.New("the archive's ledger is being migrated, or a newer version has written it")

// ledgerKey returns the key of the writer's ledger. Hosts that share a directory share its ledger.
func (w *Writer) ledgerKey() string {
	l := w.location()
	identity := l.Host
	if l.isDirectory() {
		if id, err := directory(l.URL).identity(); err == nil {
			identity = id
		}
	}
	sum := sha256.Sum256([]byte(identity + "\n" + l.URL))
	return fmt.Sprintf("%s%x", ledgerKeys, sum[:12])
}

// decodeLedger returns the ledger in a record, which may be missing.
func decodeLedger(rec *core.Record, epoch string) (*ledger, error) {
	l := &ledger{Folders: map[string]smallObjects{}, Writers: map[string]writerEntry{}, Failures: map[chore]string{}}
	if len(rec.State) > 0 && (json.Unmarshal(rec.State, l) != nil || l.Format != ledgerFormat) {
		return nil, errForeignLedger
	}
	if l.Epoch != epoch { // the size is out of date, and the live writers use another store
		maps.DeleteFunc(l.Writers, func(_ string, e writerEntry) bool { return e.Lost.IsZero() })
		l.Listed = time.Time{}
		l.Maintainer = ""
	}
	l.Format = ledgerFormat
	l.Epoch = epoch
	l.record = *rec
	return l, nil
}

func epochOf(ctx context.Context, store core.Store) (string, error) {
	pong, err := store.Apply(ctx, nil)
	if err != nil {
		return "", fmt.Errorf("read the store's epoch: %w", err)
	}
	return pong.Epoch, nil
}

// ledgers returns the ledgers of all archives by key, including those of archives that have never
// worked and are therefore not published. A ledger that cannot be decoded is nil.
func ledgers(ctx context.Context, store core.Store) (map[string]*ledger, error) {
	epoch, err := epochOf(ctx, store)
	if err != nil {
		return nil, err
	}
	recs, err := listRecords(ctx, store, ledgerKeys)
	all := map[string]*ledger{}
	for i := range recs {
		all[recs[i].Key], _ = decodeLedger(&recs[i], epoch)
	}
	return all, err
}

// updateLedger changes a ledger with compare-and-set, and returns the result.
func updateLedger(ctx context.Context, store core.Store, key string, change func(*ledger)) (*ledger, error) {
	epoch, err := epochOf(ctx, store)
	if err != nil {
		return nil, err
	}
	for {
		recs, err := store.Get(ctx, core.GetQuery{Keys: []string{key}})
		if err != nil {
			return nil, fmt.Errorf("read the archive's ledger: %w", err)
		}
		recs[0].Key = key
		l, err := decodeLedger(&recs[0], epoch)
		if err != nil {
			return nil, err
		}
		change(l)
		state, err := json.Marshal(l)
		if err != nil {
			return nil, err
		}
		err = applyOne(ctx, store, &core.Op{Old: l.record, New: core.Record{State: state}})
		if !errors.Is(err, core.ErrConflict) {
			return l, err
		}
	}
}
