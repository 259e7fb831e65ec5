package core

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/internal/taskindex"
)

// maxChangeScan is the number of records after which a call of ChangeTasks returns.
const maxChangeScan = 20_000

// changeNext changes the tasks that follow a position.
func (b *bulkChange) changeNext(ctx context.Context, after string) error {
	// The keys of one handler are adjacent, whereas the index would have to read the backlogs of all groups.
	quickerByKey := b.Handler != "" && b.Group == ""
	if b.State == TaskFailed || b.retriesFailed() || b.Action == RetryTasks && !quickerByKey {
		return b.changeIndexed(ctx, after)
	}
	return b.changeByKey(ctx, after)
}

// changeIndexed changes the next page of the failed or the retrying tasks.
func (b *bulkChange) changeIndexed(ctx context.Context, after string) error {
	query := TaskQuery{TaskFilter: b.TaskFilter, Limit: maxChangeTasks}
	query.State = cmp.Or(b.State, TaskFailed)
	search := query.search(b.access)
	search.Exhaustive = b.State == TaskRetrying
	keys, next, err := b.scheduler.findTasks(ctx, search, after)
	if err != nil {
		return err
	}
	if b.retriesFailed() && !b.DryRun {
		_, ordered, err := b.planRetries(ctx, keys)
		if err != nil {
			return err
		}
		if ordered {
			return b.retryInOrder(ctx, search)
		}
	}

	b.result.Scanned = len(keys)
	if next != "" {
		b.result.After = b.cursorAt(next)
	}
	return b.change(ctx, keys)
}

// changeByKey changes the next tasks in the order of their keys. The due index would not do, because
// tasks move within it and paused tasks are not in it.
//
// The cursor must be a key that the caller may learn. Under an admin.Access without prefixes, the call
// therefore continues until it has passed one of the caller's own tasks.
func (b *bulkChange) changeByKey(ctx context.Context, after string) error {
	store := b.scheduler.store
	query := authz.Range{After: strings.TrimPrefix(after, keyspace.JobPrefix)}
	if b.Handler != "" {
		query.Prefix = TaskID(b.Handler, b.IDPrefix)
	}
	prefixes, err := authz.VisiblePrefixes(ctx, store, b.access, query)
	if err != nil {
		return err
	}

	position := ""
	for _, prefix := range prefixes {
		list := ListQuery{Prefix: keyspace.JobPrefix + prefix, After: after, Limit: MaxBatch}
		for page, err := range storeio.ListPages(ctx, store.List, list) {
			if err != nil {
				return err
			}
			last, complete, err := b.changePage(ctx, page)
			if err != nil {
				return err
			}
			if !complete {
				b.result.After = b.cursorAt(cmp.Or(position, after))
				return nil
			}
			position = cmp.Or(last, position)
			b.result.Scanned += len(page)
			if position != "" && (b.result.Tasks >= maxChangeTasks || b.result.Scanned >= maxChangeScan) {
				b.result.After = b.cursorAt(position)
				return nil
			}
		}
	}
	return nil
}

// changePage changes the matching tasks of a page, and returns the last key that the caller may learn,
// if there is one. If the page is not complete, the next call must read it again.
func (b *bulkChange) changePage(ctx context.Context, page []Record) (last string, complete bool, err error) {
	var keys []string
	var ordered []lane.ID
	removes := b.Action != RetryTasks && !b.DryRun
	for i := range page {
		task := taskindex.Describe(&page[i], b.now)
		if b.mayChange(&task) {
			keys = append(keys, task.Key)
			inOrderedLane := task.Ordered && task.State != taskindex.Failed
			if inOrderedLane && removes && !slices.Contains(ordered, task.Lane()) {
				ordered = append(ordered, task.Lane())
			}
		}
		if mayLearnKey(&task, b.access) {
			last = task.Key
		}
	}
	if complete, err := b.removeOrdered(ctx, ordered); !complete {
		return "", false, err
	}
	return last, true, b.change(ctx, keys)
}

// mayChange reports whether a task can match, judged without its definition.
func (b *bulkChange) mayChange(task *taskindex.Task) bool {
	mayHaveGroup := task.State == taskindex.Ready && b.selects(taskindex.Waiting) // only a lane shows the group
	return (b.selects(task.State) || mayHaveGroup) && b.mayMatch(task, b.access)
}

// cursorAt returns the cursor "BEGAN:POSITION".
func (b *bulkChange) cursorAt(position string) string {
	return fmt.Sprintf("%d:%s", b.began, base64.RawURLEncoding.EncodeToString([]byte(position)))
}

// decodeCursor sets the time at which the series of calls began, and returns its position.
func (b *bulkChange) decodeCursor() (string, error) {
	if b.After == "" {
		b.began = b.now
		if b.Action != RetryTasks {
			b.began = b.scheduler.requests.Enqueued.Next(b.now) // the times of this client's tasks can be ahead of the store's
		}
		return "", nil
	}
	beganText, positionText, complete := strings.Cut(b.After, ":")
	began, timeErr := strconv.ParseInt(beganText, 10, 64)
	position, err := base64.RawURLEncoding.DecodeString(positionText)
	if timeErr != nil || err != nil || !complete {
		return "", errBadCursor()
	}
	b.began = clock.Micros(began)
	return string(position), nil
}
