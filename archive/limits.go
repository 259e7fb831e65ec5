package archive

import "time"

// limits derives the sizes and intervals of the upkeep from the limits of an archive.
type limits struct {
	maxAge  time.Duration
	maxSize int64
}

// window returns the precision of the age limit: a day for the default of 90 days. Compaction
// merges objects within one window, and expiry waits until the objects of one window have expired.
// Each listing of the archive therefore finds a fixed share of it to delete.
func (l limits) window() time.Duration { return min(max(l.maxAge/90, time.Hour), day) }

// windowCloses returns when compaction can finish the window that contains t.
func (l limits) windowCloses(t time.Time) time.Time {
	return t.Truncate(l.window()).Add(l.window() + closeDelay)
}

// expireTo returns the size that expiry leaves, so that it is not due again with the next write.
func (l limits) expireTo() int64 { return l.maxSize / 10 * 9 }

// pauseAt returns the size at which uploads wait for expiry.
func (l limits) pauseAt() int64 { return l.maxSize + l.maxSize/20 }

// reportAt returns how much a pod may write before it must add that to the ledger.
func (l limits) reportAt() int64 { return l.maxSize / 50 }

// segmentWeight returns the weight of a full segment. Expiry deletes whole objects, so they must be
// small compared to the size limit.
func (l limits) segmentWeight() int64 { return min(max(l.maxSize/16, 32<<10), 4<<20) }

// outcomeWeight returns the weight of the outcomes that compaction sorts at once. Outcomes compress
// much better than output.
func (l limits) outcomeWeight() int64 { return min(max(l.maxSize/4, 128<<10), 8<<20) }
