package request

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// receiptLifetime is how long a key identifies its run.
const receiptLifetime = clock.Day

// A receipt records the run that a key has started.
type receipt struct {
	key  string
	fire clock.Micros
}

func (r receipt) requestID() string { return r.key + "@" + strconv.FormatInt(int64(r.fire), 10) }

// receiptJob returns the job ID under which the copy of a key's receipt is stored.
func receiptJob(key string) string { return keyspace.TaskID("belfry/receipt", key) }

// liveReceipts returns the receipts among the request IDs that have not expired.
func liveReceipts(requestIDs []string, now clock.Micros) (receipts []receipt) {
	for _, id := range requestIDs {
		key, text, _ := strings.Cut(id, "@")
		if fire, err := strconv.ParseInt(text, 10, 64); err == nil && now < clock.Micros(fire)+receiptLifetime {
			receipts = append(receipts, receipt{key, clock.Micros(fire)})
		}
	}
	return receipts
}

// findReceipt completes the request if its key has already started a run. It must follow req.read.
func (c *Client) findReceipt(ctx context.Context, req *Request, env *step.Env) error {
	if req.Key == "" || req.adoptReceipt(req.State.RequestIDs, env.Now) || len(req.State.RequestIDs) < step.MaxRequestIDs {
		return nil
	}
	rec, err := c.client.Get(ctx, keyspace.JobPrefix+receiptJob(req.Key))
	if err != nil {
		return err
	}
	_, original := meta.Unseal(&rec)
	state, _ := step.DecodeRecord(&original)
	if !req.adoptReceipt(state.RequestIDs, env.Now) && env.Move.Incoming() && env.Move.Role == meta.RoleTarget {
		return errNotArrived // the copy may move later than its job
	}
	return nil
}

// adoptReceipt completes the request if one of the request IDs is the receipt of its key.
func (req *Request) adoptReceipt(requestIDs []string, now clock.Micros) bool {
	for _, r := range liveReceipts(requestIDs, now) {
		if r.key == req.Key {
			req.Fire = r.fire
			req.done = true
		}
	}
	return req.done
}

// addReceipt replaces the ID of a request that has a key with its receipt.
func (req *Request) addReceipt() {
	if req.Key != "" {
		req.requestID = receipt{req.Key, req.Fire}.requestID()
		req.Next.RequestIDs[len(req.Next.RequestIDs)-1] = req.requestID
	}
}

// saveDisplacedReceipts copies the receipts that the request's write removes from the job's record.
// A store that accepts no new records must not prevent requests without a key, such as a pause.
func (c *Client) saveDisplacedReceipts(ctx context.Context, req *Request, now clock.Micros) error {
	for _, r := range liveReceipts(req.State.RequestIDs, now) {
		if slices.Contains(req.Next.RequestIDs, r.requestID()) {
			continue
		}
		err := c.saveReceipt(ctx, r, req.Spec.Queue)
		rejected := errors.Is(err, errs.ErrFull) || errors.Is(err, errs.ErrMigrated) || errors.Is(err, errs.ErrMigrating)
		if err != nil && (req.Key != "" || !rejected) {
			return err
		}
	}
	return nil
}

// saveReceipt stores a receipt in a tombstone, which the pods of the given queue remove when it expires.
func (c *Client) saveReceipt(ctx context.Context, r receipt, queue string) error {
	job := jobdef.Job{ID: receiptJob(r.key), Queue: queue, Schedule: jobtype.Schedule(schedule.At(time.Unix(1, 0)))}
	spec := jobdef.NewSpec(job, uint64(r.fire))
	state := step.State{
		Format:     format.Version,
		SpecRev:    spec.Rev,
		Mode:       step.ModeDeleted,
		RemoveAt:   r.fire + receiptLifetime,
		RequestIDs: []string{r.requestID()},
	}
	encoded, err := step.EncodeSpec(spec, &state)
	if err != nil {
		return err
	}
	rec := storetype.Record{Spec: encoded, State: step.EncodeState(&state), Queue: spec.QueueName(), Due: state.RemoveAt.Time()}
	return c.client.Update(ctx, storeio.Update{
		Keys:   []string{keyspace.JobPrefix + job.ID},
		Change: func(int, *storetype.Record, *meta.Move) (*storetype.Op, error) { return &storetype.Op{New: rec}, nil },
	})
}
