package notify

import (
	"bytes"
	"compress/flate"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// These are the formats of the state record. A pod never overwrites a record in a newer format.
const (
	formatInline  = 1 // the record holds the state; every release reads it
	formatChunked = 2 // the record lists the chunks of a state that is too large for it
)

// A state is the notification state that all pods share through the store.
type state struct {
	Format    int                      `json:"v"`
	LastCheck time.Time                `json:"looked,omitzero"`
	Alerts    map[string]*alertState   `json:"cases,omitempty"`     // by job
	Successes map[string]success       `json:"successes,omitempty"` // by job
	Tasks     taskAlerts               `json:"tasks,omitempty"`
	Summaries map[string]*summaryAlert `json:"summaries,omitempty"` // by name
	Holds     []admintype.HoldPeriod   `json:"held,omitempty"`      // sorted by From
	Incidents incidentNames            `json:"incidents,omitzero"`
	Scan      scanState                `json:"scan,omitzero"`
	TaskPass  *taskPass                `json:"task_pass,omitempty"` // set while the failed tasks take several checks to read
	Pending   map[string]*pending      `json:"pending,omitempty"`   // by receiver
	Chunks    []string                 `json:"chunks,omitempty"`    // keys of the chunks; set only in formatChunked

	StoreChecked time.Time                 `json:"store_checked,omitzero"`
	Deliveries   map[string]openDeliveries `json:"deliveries,omitempty"` // by receiver

	checkErr error // set if part of the check failed; the run returns it after sending the notices

	mu        sync.Mutex  // guards Pending, Deliveries and the fields below during delivery
	record    core.Record // key and version
	delivered progress
	dirty     bool // the queues need a full write, because more than the delivered counts has changed
}

// progress counts, by receiver, the notices that were delivered since the state was last written.
// It is stored in the record's State, so that a delivery does not rewrite all queues.
type progress map[string]int

// load reads the state from the store.
func (n *Notifier) load(ctx context.Context) (*state, error) {
	recs, err := n.store.Get(ctx, core.GetQuery{Keys: []string{admintype.NotifierKey}, Spec: true})
	if err != nil {
		return nil, fmt.Errorf("read notification state: %w", err)
	}
	m := &state{Format: formatInline, record: core.Record{Key: admintype.NotifierKey, Version: recs[0].Version}}
	if m.record.Version == 0 {
		return m, nil
	}
	err = m.decode(recs[0].Spec)
	if err == nil && m.Format == formatChunked {
		err = n.readChunks(ctx, m)
	}
	if errors.Is(err, errChunkMissing) && n.chunksLost(ctx, m) {
		return &state{Format: formatInline, record: m.record}, nil
	}
	if err == nil && len(recs[0].State) > 0 {
		err = json.Unmarshal(recs[0].State, &m.delivered)
	}
	if err != nil {
		return nil, fmt.Errorf("read notification state: %w", err)
	}
	for name, count := range m.delivered {
		m.dequeue(name, count)
	}
	return m, nil
}

// save writes the whole state. It fails if another pod has written the state since it was read.
func (n *Notifier) save(ctx context.Context, m *state) error {
	base := m.record.Version
	data, err := m.encode()
	var chunks []string
	if err == nil && len(data) > core.MaxSpec {
		if chunks, err = n.writeChunks(ctx, base, data); err == nil {
			data, err = (&state{Format: formatChunked, Chunks: chunks}).encode()
		}
	}
	if err == nil {
		err = n.write(ctx, m, core.Record{Key: admintype.NotifierKey, Spec: data})
	}
	if err != nil {
		return err
	}
	m.delivered, m.dirty = nil, false
	n.pruneChunks(ctx, base, chunks)
	return nil
}

// saveProgress records that a receiver has accepted the first count notices of its queue. The write
// ignores the cancellation of ctx. Otherwise a pod's shutdown would cause the message to be sent
// again.
func (n *Notifier) saveProgress(ctx context.Context, m *state, receiver string, count int) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sendTimeout)
	defer cancel()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dequeue(receiver, count)
	if m.dirty {
		return n.save(ctx, m)
	}
	m.delivered = lazymap.Set(m.delivered, receiver, m.delivered[receiver]+count)
	data, err := json.Marshal(m.delivered)
	if err != nil {
		return err
	}
	return n.write(ctx, m, core.Record{Key: admintype.NotifierKey, State: data})
}

// write replaces the state record using compare-and-set.
func (n *Notifier) write(ctx context.Context, m *state, next core.Record) error {
	version, err := n.apply(ctx, core.Op{Old: m.record, New: next})
	if err == nil {
		m.record.Version = version
	}
	return err
}

// apply carries out one operation and returns the record's new version.
func (n *Notifier) apply(ctx context.Context, op core.Op) (uint64, error) {
	a, err := n.store.Apply(ctx, []core.Op{op})
	if err == nil {
		err = a.Results[0].Err
	}
	if err != nil {
		return 0, fmt.Errorf("write notification state: %w", err)
	}
	return a.Results[0].Version, nil
}

// decode is the inverse of encode.
func (m *state) decode(data []byte) error {
	text, err := io.ReadAll(flate.NewReader(bytes.NewReader(data)))
	if err != nil {
		return fmt.Errorf("decompress: %w", err)
	}
	if err := json.Unmarshal(text, m); err != nil {
		return fmt.Errorf("decode: %w", err)
	}
	if m.Format > formatChunked {
		return fmt.Errorf("the notification state was written by a newer version of belfry; upgrade this pod: %w", core.ErrFormat)
	}
	return nil
}

// encode returns the state as compressed JSON, about a tenth of the uncompressed size. Thousands of
// jobs may fail at once, and the size of a record is limited.
func (m *state) encode() ([]byte, error) {
	text, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	w, err := flate.NewWriter(&b, flate.BestSpeed)
	if err != nil {
		return nil, fmt.Errorf("compress: %w", err)
	}
	_, err = w.Write(text)
	if err := errors.Join(err, w.Close()); err != nil {
		return nil, fmt.Errorf("compress: %w", err)
	}
	return b.Bytes(), nil
}
