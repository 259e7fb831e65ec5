package core

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/internal/taskindex"
)

// maxChangeScan is the number of records after which a call of ChangeTasks returns.
const maxChangeScan = 20_000

// changeFailed changes the next page of the list of failed tasks.
func (b *bulkChange) changeFailed(ctx context.Context, after string) error {
	query := TaskQuery{TaskFilter: b.TaskFilter, After: after, Limit: maxChangeTasks}
	query.State = TaskFailed
	keys, next, err := b.scheduler.findTasks(ctx, &query)
	if err != nil {
		return err
	}
	b.result.Scanned = len(keys)
	_, err = b.change(ctx, keys)
	b.setCursor(next)
	return err
}

// changeByKey changes the next tasks in the order of their keys. The due index would not do, because
// tasks move within it and paused tasks are not in it.
//
// The cursor is a key that the caller may see, so the call continues until it has passed one.
func (b *bulkChange) changeByKey(ctx context.Context, after string) error {
	list := ListQuery{Prefix: keyspace.JobPrefix, After: after, Limit: MaxBatch}
	if b.Handler != "" {
		list.Prefix += TaskID(b.Handler, "")
	}
	position := ""
	for page, err := range storeio.ListPages(ctx, b.scheduler.store.List, list) {
		if err != nil {
			return err
		}
		lastVisible, err := b.change(ctx, b.candidates(page))
		if err != nil {
			return err
		}
		if last := page[len(page)-1].Key; b.access.allowsAnyJob(RoleViewer, strings.TrimPrefix(last, keyspace.JobPrefix)) {
			lastVisible = last
		}
		position = cmp.Or(lastVisible, position)
		b.result.Scanned += len(page)
		if position != "" && (b.result.Tasks >= maxChangeTasks || b.result.Scanned >= maxChangeScan) {
			b.setCursor(position)
			break
		}
	}
	return nil
}

// candidates returns the keys of the records that can match, judged without their definitions.
func (b *bulkChange) candidates(page []Record) (keys []string) {
	for i := range page {
		task := taskindex.Describe(&page[i], b.now)
		mayHaveGroup := task.State == taskindex.Ready && b.selects(taskindex.Waiting) // only a lane shows the group
		if (b.selects(task.State) || mayHaveGroup) && b.mayMatch(&task, b.access) {
			keys = append(keys, task.Key)
		}
	}
	return keys
}

// setCursor sets the result's cursor to "BEGAN:POSITION", unless the scan has ended.
func (b *bulkChange) setCursor(position string) {
	if position != "" {
		b.result.After = fmt.Sprintf("%d:%s", b.began, base64.RawURLEncoding.EncodeToString([]byte(position)))
	}
}

// decodeCursor sets the time at which the series of calls began, and returns its position.
func (b *bulkChange) decodeCursor() (string, error) {
	if b.After == "" {
		b.began = b.now
		return "", nil
	}
	beganText, positionText, _ := strings.Cut(b.After, ":")
	began, timeErr := strconv.ParseInt(beganText, 10, 64)
	position, err := base64.RawURLEncoding.DecodeString(positionText)
	if timeErr != nil || err != nil || len(position) == 0 {
		return "", errBadCursor()
	}
	b.began = clock.Micros(began)
	return string(position), nil
}
