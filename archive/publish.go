package archive

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// lastPublishTimeout limits how long a closing Writer tries to publish the archive.
const lastPublishTimeout = 3 * time.Second

// keepPublished publishes the archive until polling ends. It repeats the check each minute, because
// the store may be emptied. If no attempt has succeeded by then, it makes a last one, so that
// commands find the logs of a short-lived pod.
func (w *Writer) keepPublished(ctx, polling context.Context, s *core.Scheduler, store core.Store) {
	var marker string
	late := false // whether recordLateStart still has to succeed
	started := time.Now()
	attempt := func(ctx context.Context, timeout time.Duration) (err error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		marker, err = w.marker(ctx, marker)
		if err == nil && !w.published {
			late, err = ranWithoutArchive(ctx, s, store, started)
		}
		if err != nil {
			return err
		}
		if late { // a failure does not delay publishing, because readers may have more permissions than this pod
			late = w.recordLateStart(ctx, started) != nil
		}
		return w.publish(ctx, store, marker)
	}
	failures := 0
	for wait := time.Duration(0); ctxtime.Sleep(polling, wait); {
		err := attempt(polling, time.Minute)
		if err == nil {
			w.published = true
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
	if w.published {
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
	l.Ledger = w.ledgerKey()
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
		l.Dashboard, l.DashboardPod = w.dashboard(&stored)
		if !slices.Contains(l.Pods, w.pod) {
			l.Pods = append(slices.Clone(l.Pods[max(0, len(l.Pods)-maxPodNames+1):]), w.pod)
		}
	}
	sameDashboard := l.Dashboard == stored.Dashboard && l.DashboardPod == stored.DashboardPod
	if sameDashboard && l.Marker == stored.Marker && l.Ledger == stored.Ledger && slices.Equal(l.Pods, stored.Pods) && stored.Expires.After(now.Add(w.opts.MaxAge)) {
		return nil
	}
	l.Expires = now.Add(w.opts.MaxAge).Add(time.Hour).UTC()
	state, err := json.Marshal(l)
	if err != nil {
		return err
	}
	if err := applyOne(ctx, store, &core.Op{Old: old, New: core.Record{State: state}}); err != nil {
		return err
	}
	deleteExpiredRecords(ctx, store, now)
	return nil
}

// dashboard returns the address to publish, and its pod. The pods of one machine share the record, so a
// pod replaces an address only when it starts, and removes only its own.
func (w *Writer) dashboard(stored *location) (address, pod string) {
	switch {
	case w.opts.Dashboard != "" && (!w.published || stored.Dashboard == ""):
		return w.opts.Dashboard, w.pod
	case !w.published && stored.DashboardPod == w.pod:
		return "", ""
	}
	return stored.Dashboard, stored.DashboardPod
}

// deleteExpiredRecords deletes the locations and ledgers of archives whose data has expired. It
// ignores errors, because the next renewal tries again.
func deleteExpiredRecords(ctx context.Context, store core.Store, now time.Time) {
	recs, _ := listRecords(ctx, store, locationPrefix)
	for i := range recs {
		var common struct {
			Expires time.Time `json:"expires"`
		}
		if json.Unmarshal(recs[i].State, &common) == nil && !common.Expires.IsZero() && common.Expires.Before(now) {
			_ = deleteRecord(ctx, store, &recs[i])
		}
	}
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

// ranWithoutArchive reports whether jobs ran before t in a cluster that has published no archive.
func ranWithoutArchive(ctx context.Context, s *core.Scheduler, store core.Store, t time.Time) (bool, error) {
	others, err := locations(ctx, store)
	if err != nil || len(others) > 0 {
		return false, err
	}
	return hasRunBefore(ctx, s, t)
}

// recordLateStart records that the archive began at started, unless it has earlier outcomes.
func (w *Writer) recordLateStart(ctx context.Context, started time.Time) error {
	for _, err := range w.archive.entries(ctx, outcomesFolder, &selection{until: started}) {
		return err // nil if the archive is older than the store's record of it
	}
	return w.archive.putGap(ctx, "began", outcomeGap{From: started, To: started, Began: true})
}

// hasRunBefore reports whether one of the first jobs had an outcome before t.
func hasRunBefore(ctx context.Context, s *core.Scheduler, t time.Time) (bool, error) {
	left := 1000
	for job, err := range s.Jobs(ctx, core.JobQuery{SkipTasks: true}) {
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(job.Recent, func(o core.Outcome) bool { return o.Ended.Before(t) }) {
			return true, nil
		}
		left--
		if left == 0 {
			break
		}
	}
	return false, nil
}
