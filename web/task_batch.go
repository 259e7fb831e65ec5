package web

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/rpc"
)

// A batchBody holds the tasks of a batch.
type batchBody struct {
	Tasks []core.Task `json:"tasks"`
}

// A batchResponse has one result for each task, in the order of the request.
type batchResponse struct {
	Results []batchResult `json:"results"`
	Failed  int           `json:"failed"` // number of results with an error
}

// A batchResult holds either the response to a single enqueue request or its error.
type batchResult struct {
	Run       string    `json:"run,omitempty"`
	Job       string    `json:"job,omitempty"`
	Fire      time.Time `json:"fire,omitzero"`
	Duplicate bool      `json:"duplicate,omitempty"`
	Replaced  bool      `json:"replaced,omitempty"`
	Error     *problem  `json:"error,omitempty"`
}

// enqueueAll stores the valid tasks of a batch, even if others are invalid.
func (q *request) enqueueAll() (any, error) {
	var in struct {
		Tasks []json.RawMessage `json:"tasks"`
	}
	if err := q.decode(&in); err != nil {
		return nil, err
	}
	if in.Tasks == nil {
		return nil, &core.FieldError{Field: "tasks", Problem: "the list of tasks is missing", Remedy: `send {"tasks": [{"handler": "NAME"}]}`}
	}
	if err := rpc.CheckBatchSize(len(in.Tasks)); err != nil {
		return nil, err
	}
	tasks := make([]core.Task, len(in.Tasks))
	results := rpc.EnqueueChecked(q.Context(), q.api.s.Scheduler, tasks, func(i int) error {
		err := q.decodeTask(in.Tasks[i], &tasks[i])
		if err != nil {
			tasks[i].Group = groupOf(in.Tasks[i])
		}
		return err
	})
	resp := &batchResponse{Results: make([]batchResult, len(results))}
	for i, r := range results {
		if r.Err != nil {
			resp.Results[i].Error = briefProblem(r.Err)
			resp.Failed++
			continue
		}
		resp.Results[i] = batchResult{Run: r.String(), Job: r.Job, Fire: r.Fire, Duplicate: r.Duplicate, Replaced: r.Replaced}
	}
	q.task = fmt.Sprintf("(%d of %d tasks)", len(results)-resp.Failed, len(results))
	return resp, nil
}

// groupOf returns the group of a task that may be malformed, or "" if it is unknown.
func groupOf(task json.RawMessage) string {
	var known struct {
		Group string `json:"group"`
	}
	_ = json.Unmarshal(task, &known) // decodeTask reports the error
	return known.Group
}

// briefProblem lists only the first field error, which bounds the response to a batch.
func briefProblem(err error) *problem {
	p := problemOf(err)
	p.Errors = p.Errors[:min(len(p.Errors), 1)]
	return p
}
