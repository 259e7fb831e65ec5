package rpc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/operation"
)

// methodsByOperation lists the methods of [Local] that perform each operation. A client cannot call
// any other method.
func methodsByOperation() map[operation.Operation][]string {
	return map[operation.Operation][]string{
		operation.ReadJobs:       {"Job", "Inspect", "Jobs", "Resolve", "Definition"},
		operation.ReadRuns:       {"Outcomes", "EffectiveOutcomes", "Output", "ReadLog", "Explain"},
		operation.ReadTasks:      {"FailedTasks", "CountFailedTasks", "Queues", "Groups", "TaskPage", "WaitTask"},
		operation.ReadCalendars:  {"Calendars"},
		operation.ReadCluster:    {"Pods", "Survey", "Locks", "Maintenance"},
		operation.ReadStore:      {"Now", "Migration", "Ping", "StoreRollback", "CheckStore", "Upgrade"},
		operation.ReadAudit:      {"Audit", "FullAudit"},
		operation.ReadArchive:    {"ArchiveLog", "ArchiveBytes", "ArchiveLines", "ArchiveMissing", "ArchiveOutcomes", "ArchiveLocations"},
		operation.PauseJob:       {"Pause", "Resume"},
		operation.SkipFireTimes:  {"Skip", "Unskip"},
		operation.RunJob:         {"RunNow", "RunWithParams"},
		operation.CancelRun:      {"Cancel"},
		operation.Backfill:       {"Backfill", "EndBackfills"},
		operation.ControlTask:    {"RescheduleTask", "RetryTask", "CancelTask", "ChangeTasks"},
		operation.PreviewJobs:    {"PreviewPut"},
		operation.EditJobs:       {"Create", "Put", "PutAll", "Replace", "MarkLeft", "Rollback"},
		operation.DeleteJobs:     {"Delete", "DeleteAll", "Prune"},
		operation.RunWithPayload: {"RunWith"},
		operation.EnqueueTask:    {"Enqueue", "EnqueueBatch"},
		operation.EditCalendars:  {"PutCalendar", "DeleteCalendar"},
		operation.ManageTokens:   {"CreateToken", "RevokeToken", "Tokens"},
		operation.HoldStarts:     {"Hold", "EndHold"},
		operation.OverrideGroup:  {"SetOverride", "ClearOverride"}, // the Scheduler checks the higher role for a queue
		operation.CordonPod:      {"Cordon", "Uncordon"},
		operation.ForgetArchive:  {"ForgetArchive"},
		operation.UpgradeStore:   {"FinishUpgrade"},
	}
}

// Methods returns the methods of [Local] that a client may call, and the operation that each one
// performs. The caller must not modify the map.
func Methods() map[string]operation.Operation { return methods }

var methods = indexMethods() //nolint:gochecknoglobals // a constant table

func indexMethods() map[string]operation.Operation {
	all := map[string]operation.Operation{}
	for performed, names := range methodsByOperation() {
		for _, name := range names {
			all[name] = performed
		}
	}
	return all
}

// A frame is one line of a response. A frame without members is a heartbeat.
type frame struct {
	Item    []any `json:"item,omitempty"`    // the value and the error from one step of an iterator
	Results []any `json:"results,omitempty"` // the method's results; [null] at the end of an iterator
}

// ContentType is the media type of a response.
const ContentType = "application/x-ndjson"

// heartbeatEvery is the interval between the heartbeats of a long call.
const heartbeatEvery = 500 * time.Millisecond

// A Call is a decoded request.
type Call struct {
	Args []any // without the context

	local  *Local
	method reflect.Value
	args   []reflect.Value
}

// Decode reads the arguments of a method, which must be one of [Methods].
func (l *Local) Decode(method string, body io.Reader) (*Call, error) {
	c := &Call{local: l, method: reflect.ValueOf(l).MethodByName(method)}
	invalid := func(err error) error {
		return &core.FieldError{Field: "body", Problem: err.Error(), Remedy: "use the same version of belfry as the server"}
	}
	text, err := io.ReadAll(body)
	if err != nil {
		return nil, fmt.Errorf("read the arguments: %w", err)
	}
	if parsedSize(text) > maxParsedBytes {
		return nil, errTooManyValues()
	}
	var in []any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&in); err != nil {
		return nil, invalid(err)
	}
	if want := c.method.Type().NumIn() - 1; len(in) != want {
		return nil, invalid(fmt.Errorf("%s takes %d arguments", method, want))
	}
	room := maxDecodedBytes
	for i := range in {
		arg := reflect.New(c.method.Type().In(i + 1)).Elem()
		switch err := (decoder{strict: true, room: &room}).decode(in[i], arg); {
		case room < 0:
			return nil, err
		case err != nil:
			return nil, invalid(err)
		}
		c.args = append(c.args, arg)
		c.Args = append(c.Args, arg.Interface())
	}
	return c, nil
}

// Serve calls the method and writes the response. It returns the method's error.
func (c *Call) Serve(ctx context.Context, w http.ResponseWriter) error {
	w.Header().Set("Content-Type", ContentType)
	w.Header().Set("X-Accel-Buffering", "no")
	out := &frameWriter{w: w}
	beating, stop := context.WithCancel(ctx)
	var beats sync.WaitGroup
	defer beats.Wait()
	defer stop()
	beats.Go(func() { c.sendHeartbeats(beating, out) })

	call := c.method.Call
	if c.method.Type().IsVariadic() {
		call = c.method.CallSlice
	}
	results := call(append([]reflect.Value{reflect.ValueOf(ctx)}, c.args...))
	var failure error
	if results[0].Kind() == reflect.Func {
		for item, err := range results[0].Seq2() {
			if failure, _ = reflect.TypeAssert[error](err); !out.send(&frame{Item: []any{encode(item), encodeError(ctx, failure)}}) {
				return failure
			}
		}
		out.send(&frame{Results: []any{nil}})
		return failure
	}
	last := len(results) - 1
	failure, _ = reflect.TypeAssert[error](results[last])
	var f frame
	for _, r := range results[:last] {
		f.Results = append(f.Results, encode(r))
	}
	f.Results = append(f.Results, encodeError(ctx, failure))
	out.send(&f)
	return failure
}

// encodeError adds the reason if the server has ended the request.
func encodeError(ctx context.Context, err error) any {
	if cause := context.Cause(ctx); err != nil && cause != nil {
		if errors.Is(cause, context.Canceled) {
			cause = fmt.Errorf("the server is shutting down (%w)", io.EOF)
		}
		err = fmt.Errorf("%w: %w", cause, err)
	}
	return encode(reflect.ValueOf(describe(err)))
}

// sendHeartbeats tells the client that a long call is still at work. It sends nothing while the store does
// not respond, so the client's timeout also covers the store.
func (c *Call) sendHeartbeats(ctx context.Context, out *frameWriter) {
	tick := time.NewTicker(heartbeatEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if _, err := c.local.Ping(ctx); err == nil {
			out.send(&frame{})
		}
	}
}

// A frameWriter serializes the writes to a response.
type frameWriter struct {
	mu sync.Mutex
	w  http.ResponseWriter
}

// send reports whether the client is still connected. Only heartbeats flush the response.
func (o *frameWriter) send(f *frame) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	err := json.NewEncoder(o.w).Encode(f)
	if err == nil && f.Item == nil && f.Results == nil {
		err = http.NewResponseController(o.w).Flush()
	}
	return err == nil
}
