package archive

import (
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

const (
	ledgerFormat = 1
	maxFolders   = 256 // in a ledger; further folders are not compacted

	reportInterval = time.Minute
	writerTimeout  = 3 * reportInterval // without a report, after which another pod may do the upkeep
	startupGrace   = 3 * time.Second    // between a writer's first report and its pod's first heartbeat
	lostFor        = 10 * time.Minute   // after which a lost writer is not expected back
	remeasureAfter = 7 * day            // corrects the size for writes that no pod has reported
)

// A ledger is the record in the store through which the writers of one archive share its upkeep. It
// estimates the archive's size and age, so that nobody has to list the archive until something has
// expired. It holds nothing that a listing cannot restore, except for the lost writers.
type ledger struct {
	Format int    `json:"ledger"`
	Epoch  string `json:"epoch"` // of the store; a backup or a migration copies the record into another epoch

	Written int64     `json:"written"` // bytes that all writers have reported; it only grows
	Base    int64     `json:"base"`    // the archive's size minus Written
	Oldest  time.Time `json:"oldest,omitzero"`
	Listed  time.Time `json:"listed,omitzero"` // start of the last expiry
	Unsure  bool      `json:"unsure,omitzero"` // a lost writer may have written more than it reported

	ExpiredUntil time.Time `json:"expired_until,omitzero"` // newest outcome that has expired

	Folders map[string]smallObjects `json:"folders,omitempty"`
	Writers map[string]writerEntry  `json:"writers,omitempty"`

	Maintainer string           `json:"maintainer,omitempty"` // the writer that is doing the upkeep
	Failures   map[chore]string `json:"failures,omitempty"`
	Expires    time.Time        `json:"expires,omitzero"` // when the record may be deleted

	record core.Record
}

// smallObjects describes the work that a folder has for compaction.
type smallObjects struct {
	Added    int       `json:"added"` // since the last compaction
	ClosesAt time.Time `json:"closes,omitzero"`
}

func (s smallObjects) due(now time.Time) bool {
	return s.Added >= 2*tierWidth || !s.ClosesAt.After(now)
}

// A writerEntry is a writer that has not stored all its outcomes and closed.
type writerEntry struct {
	Pod    string    `json:"pod"`
	Seen   time.Time `json:"seen"`          // its last report
	Stored time.Time `json:"stored"`        // it has archived all outcomes that ended earlier
	Lost   time.Time `json:"lost,omitzero"` // when another writer found that its pod is gone
}

// gap returns the period in which a lost writer may have had outcomes that it did not archive.
func (e *writerEntry) gap(now time.Time) outcomeGap {
	return outcomeGap{From: e.Stored, To: explain.Earliest(explain.Earliest(e.Lost, now), e.Seen.Add(reportInterval+storeTimeout)), Pod: e.Pod}
}

func (l *ledger) size() int64 { return l.Base + l.Written }

// addSmall records small objects that a folder has received.
func (l *ledger) addSmall(folder string, more smallObjects) {
	old, known := l.Folders[folder]
	if known || len(l.Folders) < maxFolders {
		l.Folders[folder] = smallObjects{Added: old.Added + more.Added, ClosesAt: explain.Earliest(old.ClosesAt, more.ClosesAt)}
	}
}

// markLost marks the writers whose pods are gone.
func (l *ledger) markLost(pods []core.Pod, now time.Time) {
	live := map[string]bool{}
	for i := range pods {
		if status := pods[i].Archive; status != nil {
			live[status.Writer] = true
		}
	}
	for id, e := range l.Writers {
		switch {
		case live[id]:
			e.Lost = time.Time{}
		case e.Lost.IsZero() && now.Sub(e.Seen) > startupGrace:
			e.Lost = now
			l.Unsure = true
		}
		l.Writers[id] = e
	}
}

// hasMaintainer reports whether a live writer is doing the upkeep.
func (l *ledger) hasMaintainer(now time.Time) bool {
	e, ok := l.Writers[l.Maintainer]
	return ok && e.Lost.IsZero() && now.Sub(e.Seen) < writerTimeout
}

// expiryDue reports whether the archive must be listed, because it exceeds a limit or because the
// estimate is old.
func (l *ledger) expiryDue(limits limits, now time.Time) bool {
	switch unlisted := now.Sub(l.Listed); {
	case unlisted > remeasureAfter, l.Unsure && unlisted > day:
		return true
	case l.size() > limits.maxSize:
		return true
	}
	return l.Oldest.Before(now.Add(-limits.maxAge).Add(-limits.window()))
}
