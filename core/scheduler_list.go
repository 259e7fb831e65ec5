package core

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"strings"
)

// Jobs returns an iterator over the jobs that match q, ordered by ID. It reads the store page by
// page and stops after the first error. The outcomes in [JobStatus.Recent] omit their reason, error
// and output. Use [Scheduler.Job] to read those details.
func (s *Scheduler) Jobs(ctx context.Context, q JobQuery) iter.Seq2[JobStatus, error] {
	return func(yield func(JobStatus, error) bool) {
		var names map[string]string
		mv, err := s.calls.currentMove(ctx)
		if mv.gone() {
			err = mv.errMigrated()
		} else if err == nil {
			names, err = s.podNames(ctx)
		}
		if err != nil {
			yield(JobStatus{}, fmt.Errorf("list jobs: %w", err))
			return
		}
		left, access := q.Limit, accessOf(ctx)
		for recs, err := range visiblePages(ctx, s.store, access, q) {
			if err != nil {
				yield(JobStatus{}, fmt.Errorf("list jobs: %w", err))
				return
			}
			now := s.clock.now().store
			for i := range recs {
				if q.SkipTasks && strings.Contains(recs[i].Key, taskMark) {
					continue
				}
				st, sp := decodeRecord(&recs[i])
				if st.Mode == modeDeleted && (!q.Deleted || len(st.Runs) == 0) || sp == nil || !q.selects(sp) || !access.AllowsJob(RoleViewer, &sp.Job) {
					continue
				}
				status := statusOf(recs[i].Version, sp, &st, now)
				status.setPodNames(names)
				if !yield(status, nil) {
					return
				}
				if left--; left == 0 {
					return
				}
			}
		}
	}
}

// jobPages returns an iterator over the pages of a listing of jobs, with their definitions. The
// first page is small unless q.Limit is set, and later pages grow. If skipTasks is true, a page that
// ends with a task is followed by the first record after all tasks with the same prefix.
func jobPages(ctx context.Context, store Store, q ListQuery, skipTasks bool) iter.Seq2[[]Record, error] { //nolint:revive // the flag is part of the query
	size := cmp.Or(q.Limit, listPage)
	list := func(ctx context.Context, q ListQuery) ([]Record, error) {
		if family, _, isTask := strings.Cut(q.After, taskMark); isTask && skipTasks {
			q.After = family + afterTaskMark
			size = listPage
		}
		q.Spec = true
		q.Limit = size
		size = min(2*size, MaxBatch)
		return store.List(ctx, q)
	}
	return listPages(ctx, list, q)
}

// afterTaskMark is the character that follows taskMark. No ID contains it.
const afterTaskMark = "\x7f"

func (q *JobQuery) selects(sp *spec) bool {
	if q.SkipTasks && sp.IsTask() {
		return false
	}
	if q.Queue != "" && q.Queue != sp.queue() {
		return false
	}
	for k, v := range q.Labels {
		if sp.Labels[k] != v {
			return false
		}
	}
	return true
}

// Pods returns the pods that have an open session, sorted by name.
func (s *Scheduler) Pods(ctx context.Context) ([]Pod, error) {
	peers, err := listPeers(ctx, s.store)
	var pods []Pod
	for _, peer := range peers {
		info := &peer.info
		pods = append(pods, Pod{
			Name:              peer.Pod,
			Session:           peer.ID,
			Started:           info.Started.time(),
			Version:           info.Version,
			Queues:            info.Queues,
			Handlers:          info.Handlers,
			Labels:            info.Labels,
			Running:           info.Running,
			Slots:             info.Slots,
			Skew:              info.Skew.duration(),
			Beat:              info.heartbeatTime().time(),
			Draining:          info.Draining,
			ClockOff:          info.ClockOff,
			Held:              info.Held,
			Finishing:         info.Finishing,
			Cordoned:          info.Cordoned,
			Outdated:          !info.Migrates,
			HandlersTruncated: info.Truncated,
		})
	}
	return pods, err
}
