package storage

import "time"

// bbolt has one writer, so an append waits for any deletion that is in progress. The time of a
// deletion grows with the size of its entries.
const (
	truncateBatchBytes = 256 << 10 // deleted in one transaction
	discardBatchBytes  = 8 << 20   // the same if the whole log is discarded, when Raft appends nothing
	maxTruncatePause   = 50 * time.Millisecond
)

// DeleteRange deletes entries that a snapshot covers in batches, oldest first, so that appends run
// in between and a power loss leaves no gap. It deletes any other range in a single transaction.
func (s *sizedLogStore) DeleteRange(first, last uint64) error {
	var appended int64 // bytes, during the previous batch and its pause
	for first <= last {
		began, before := time.Now(), s.logSize.recorded.Load()
		end := s.logSize.batchEnd(first, last, 2*appended) // the log must shrink at any rate of writes
		if err := s.LogStore.DeleteRange(first, end); err != nil {
			return err
		}
		s.logSize.recordDelete(first, end)
		if end == last {
			break
		}
		if s.logSize.background.Load() { // without a pause, the next batch overtakes a waiting append
			time.Sleep(min(time.Since(began), maxTruncatePause))
		}
		first, appended = end+1, s.logSize.recorded.Load()-before
	}
	return nil
}

// batchEnd returns the last entry of the next transaction that deletes the range from first to last.
// The transaction deletes at least minBytes, if the range has that many.
func (t *logSizeTracker) batchEnd(first, last uint64, minBytes int64) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if last > t.snapshotIndex {
		return last
	}
	end := t.first + uint64(len(t.sizes)) // exclusive
	budget := max(minBytes, truncateBatchBytes)
	if last+1 >= end {
		budget = max(minBytes, discardBatchBytes)
	}
	for index := max(first, t.first); index < min(last, end); index++ {
		if budget -= int64(t.sizes[index-t.first]); budget <= 0 {
			return index
		}
	}
	return last
}
