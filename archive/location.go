package archive

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

const (
	locationPrefix = "archive/"          // of the keys in the store
	markerFolder   = "belfry-archive-id" // has one file for each host that writes to a directory, or one object in a bucket
	maxPodNames    = 64
)

// A location is the record in which pods publish their archive.
type location struct {
	URL     string    `json:"url"`
	Host    string    `json:"host,omitempty"`   // only for a directory
	Marker  string    `json:"marker,omitempty"` // content of the host's marker file, which identifies a shared directory
	Pods    []string  `json:"pods,omitempty"`   // names of the latest pods that wrote to a directory
	Expires time.Time `json:"expires"`          // when the last data expires, unless a pod renews the record

	record core.Record
}

func (l *location) isDirectory() bool { return !strings.HasPrefix(l.URL, s3Scheme) }

func (l *location) key() string {
	sum := sha256.Sum256([]byte(l.Host + "\n" + l.URL))
	return fmt.Sprintf("%s%x", locationPrefix, sum[:12])
}

func (l *location) markerKey() string {
	return markerFolder + "/" + strings.TrimPrefix(l.key(), locationPrefix)
}

// visibleFrom reports whether this process sees the published archive.
func (l *location) visibleFrom(ctx context.Context, host string) bool {
	if !l.isDirectory() {
		return true
	}
	if _, err := os.Stat(l.URL); l.Host == host {
		return !errors.Is(err, fs.ErrNotExist) // a reader reports other errors itself
	}
	marker, err := directory(l.URL).get(ctx, l.markerKey(), span{})
	return err == nil && string(marker) == l.Marker
}

func locations(ctx context.Context, store core.Store) ([]location, error) {
	var all []location
	for q := (core.ListQuery{Prefix: locationPrefix, Limit: core.MaxBatch}); ; {
		page, err := store.List(ctx, q)
		if err != nil {
			return nil, fmt.Errorf("look up the archive in the store: %w", err)
		}
		if len(page) == 0 {
			return all, nil
		}
		for _, rec := range page {
			if l := (location{record: rec}); json.Unmarshal(rec.State, &l) == nil && l.URL != "" {
				all = append(all, l)
			}
		}
		q.After = page[len(page)-1].Key
	}
}

// lastPublishTimeout limits how long a closing Writer tries to publish the archive.
const lastPublishTimeout = 3 * time.Second

// keepPublished publishes the archive until polling ends. It repeats the check each minute, because
// the store may be emptied. If no attempt has succeeded by then, it makes a last one, so that
// commands find the logs of a short-lived pod.
func (w *Writer) keepPublished(ctx, polling context.Context, store core.Store) {
	var marker string
	attempt := func(ctx context.Context, timeout time.Duration) (err error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		marker, err = w.marker(ctx, marker)
		if err != nil {
			return err
		}
		return w.publish(ctx, store, marker)
	}
	published := false
	failures := 0
	for wait := time.Duration(0); sleep(polling, wait); {
		err := attempt(polling, time.Minute)
		if err == nil {
			published = true
			failures = 0
			wait = time.Minute
			continue
		}
		failures++
		wait = min(time.Minute, time.Duration(failures)*time.Second)
		if failures == 5 {
			w.opts.Logger.WarnContext(ctx, "cannot publish the archive's location, so commands need --archive; retrying", slog.Any("error", err))
		}
	}
	if published {
		return
	}
	if err := attempt(ctx, lastPublishTimeout); err != nil {
		w.opts.Logger.WarnContext(ctx, "the archive's location was not published, so commands need --archive", slog.Any("error", err))
	}
}

// location returns the identifying fields of the writer's location.
func (w *Writer) location() *location {
	l := &location{URL: w.archive.url}
	if l.isDirectory() {
		l.Host = w.opts.Host
	}
	return l
}

// publish creates or renews the archive's record, and deletes the records of expired archives.
func (w *Writer) publish(ctx context.Context, store core.Store, marker string) error {
	l := w.location()
	now := time.Now()
	recs, err := store.Get(ctx, core.GetQuery{Keys: []string{l.key()}})
	if err != nil {
		return fmt.Errorf("read the archive's record: %w", err)
	}
	old := recs[0]
	old.Key = l.key()
	var stored location
	_ = json.Unmarshal(old.State, &stored) // a missing or corrupt record is replaced
	if l.isDirectory() {
		l.Marker, l.Pods = marker, stored.Pods
		if !slices.Contains(l.Pods, w.pod) {
			l.Pods = append(slices.Clone(l.Pods[max(0, len(l.Pods)-maxPodNames+1):]), w.pod)
		}
	}
	if l.Marker == stored.Marker && slices.Equal(l.Pods, stored.Pods) && stored.Expires.After(now.Add(w.opts.MaxAge)) {
		return nil
	}
	l.Expires = now.Add(w.opts.MaxAge).Add(time.Hour).UTC()
	state, err := json.Marshal(l)
	if err != nil {
		return err
	}
	all, err := locations(ctx, store)
	if err != nil {
		return err
	}
	for _, other := range all {
		if other.record.Key != old.Key && other.Expires.Before(now) {
			_ = other.forget(ctx, store) // the next renewal tries again
		}
	}
	applied, err := store.Apply(ctx, []core.Op{{Old: old, New: core.Record{State: state}}})
	if err != nil {
		return fmt.Errorf("write the archive's record: %w", err)
	}
	return applied.Results[0].Err
}

// forget deletes the location's record and its ledger.
func (l *location) forget(ctx context.Context, store core.Store) error {
	ops := []core.Op{{Old: l.record, Delete: true}}
	recs, err := store.Get(ctx, core.GetQuery{Keys: []string{ledgerKeyOf(l)}})
	if err != nil {
		return fmt.Errorf("read the archive's ledger: %w", err)
	}
	if recs[0].Version != 0 {
		ops = append(ops, core.Op{Old: recs[0], Delete: true})
	}
	applied, err := store.Apply(ctx, ops)
	if err != nil {
		return fmt.Errorf("delete the archive's record: %w", err)
	}
	return applied.Results[0].Err
}

// marker returns the content of the writer's marker object, and writes the object if necessary.
//
// A pod publishes its archive only after this has worked, so that a mistyped location does not
// trouble readers. The first call for a bucket always writes, so that a missing permission shows at
// once. The argument known is the result of the previous call.
func (w *Writer) marker(ctx context.Context, known string) (string, error) {
	l := w.location()
	if l.isDirectory() {
		data, err := w.archive.objects.get(ctx, l.markerKey(), span{})
		if err == nil {
			return string(data), nil
		}
	} else if known != "" {
		return known, nil
	}
	marker := rand.Text()
	w.health.begin()
	err := w.archive.objects.put(ctx, l.markerKey(), []byte(marker))
	w.health.end(ctx, err)
	if err != nil {
		return "", err
	}
	return marker, nil
}
