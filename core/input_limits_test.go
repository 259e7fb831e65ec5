package core_test

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

// errorCount returns the number of errors that err joins.
func errorCount(err error) int { return strings.Count(fmt.Sprint(err), "\n") + 1 }

// An oversized list causes one error, however many of its items are invalid.
func TestOversizedListsCauseOneError(t *testing.T) {
	const n = 5000
	labels := map[string]string{}
	for i := range n {
		labels[fmt.Sprint("bad key ", i)] = ""
	}
	for name, job := range map[string]core.Job{
		"labels":     {Labels: labels},
		"on_success": {OnSuccess: make([]string, n)},
		"days_off":   {DaysOff: make([]string, n)},
	} {
		job.ID, job.Schedule = "job", core.Every(time.Hour)
		if err := job.Validate(); !errors.Is(err, core.ErrInvalid) || errorCount(err) != 1 || !strings.HasPrefix(err.Error(), name) {
			t.Errorf("%s: %d errors: %.200v", name, errorCount(err), err)
		}
	}
	calendar := core.Calendar{Name: "many", Days: slices.Repeat([]core.DayOff{{Day: -1}}, n)}
	if err := calendar.Validate(); !errors.Is(err, core.ErrInvalid) || errorCount(err) != 1 {
		t.Errorf("calendar: %d errors: %.200v", errorCount(err), err)
	}
}

func TestBulkErrorsAreBounded(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		jobs, missing := []core.Job{}, []string{}
		for i := range 1000 {
			jobs, missing = append(jobs, core.Job{ID: fmt.Sprint("no-schedule-", i)}), append(missing, fmt.Sprint("missing-", i))
		}
		err := c.Client().Put(t.Context(), append(jobs, clustertest.Manual("valid"))...)
		if !errors.Is(err, core.ErrInvalid) || errorCount(err) != 101 || !strings.Contains(err.Error(), "and 900 more errors") {
			t.Errorf("put: %d errors: %.200v", errorCount(err), err)
		}
		deleted, err := c.Client().DeleteAll(t.Context(), append(missing, "valid")...)
		if !errors.Is(err, core.ErrNotFound) || errorCount(err) != 101 || len(deleted) != 1 {
			t.Errorf("delete: %d deleted, %d errors: %.200v", len(deleted), errorCount(err), err)
		}
	})
}

// Package json decodes at most 10,000 levels, and a stored definition adds levels to its payload.
func TestDeeplyNestedPayloadReachesItsHandler(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		for _, depth := range []int{9_900, 9_901, 9_999, 10_000, 10_001} {
			payload := strings.Repeat("[", depth) + strings.Repeat("]", depth)
			task, err := c.Client().Enqueue(t.Context(), core.Task{Handler: "work", Payload: core.Bytes([]byte(payload))})
			c.Must(err)
			time.Sleep(2 * time.Second)
			if ran := c.Ran(task.Job); len(ran) != 1 || string(ran[0].Payload.Bytes()) != payload {
				t.Errorf("depth %d: %d runs, or a different payload", depth, len(ran))
			}
		}
	})
}

// A time that cannot be stored or printed is rejected, and leaves the stored data readable.
func TestTimesBeyondTheLastYearAreRejected(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Hour)})
		s, ctx := c.Client(), t.Context()
		for _, late := range []time.Time{
			time.Date(10_000, 1, 1, 0, 0, 0, 0, time.UTC),
			time.Date(9_999, 12, 31, 23, 0, 0, 0, time.FixedZone("", -5*60*60)),
		} {
			_, badToken := admin.New(s).CreateToken(ctx, admintype.Token{Name: "token", Role: admintype.RoleViewer, Expires: late})
			_, badSkip := s.Skip(ctx, "job", "", late)
			_, badTask := s.Enqueue(ctx, core.Task{Handler: "work", At: late})
			for name, err := range map[string]error{
				"token": badToken, "skip": badSkip, "task": badTask,
				"hold":  admin.New(s).Hold(ctx, admintype.Hold{Reason: "late", Until: late}),
				"pause": s.Pause(ctx, "job", "", late),
			} {
				if !errors.Is(err, core.ErrInvalid) {
					t.Errorf("%s until %v: %v", name, late, err)
				}
			}
		}
		if js := c.Job("job"); js.Paused != nil {
			t.Errorf("the job is paused: %+v", js.Paused)
		}
	})
}

func TestRetryJitterMustBeANumber(t *testing.T) {
	err := core.Job{ID: "job", Schedule: core.Manual(), Retry: core.Retry{Jitter: math.NaN()}}.Validate()
	if bad, ok := errors.AsType[*core.FieldError](err); !ok || bad.Field != "retry.jitter" {
		t.Errorf("Validate returned %v, want an error for retry.jitter", err)
	}
}

func TestDurationWithoutAUnitIsRejected(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		s, ctx := c.Client(), t.Context()
		const thirty = 30
		for _, base := range []any{core.Job{ID: "a", Schedule: core.Manual()}, core.Task{Handler: "work", ID: "a"}, core.Options{}, core.SyncOptions{}} {
			for _, field := range durationFields(reflect.TypeOf(base), nil) {
				value := reflect.New(reflect.TypeOf(base)).Elem()
				value.Set(reflect.ValueOf(base))
				value.FieldByIndex(field).SetInt(thirty)
				var err error
				switch v := value.Interface().(type) {
				case core.Job:
					err = s.Put(ctx, v)
				case core.Task:
					_, err = s.Enqueue(ctx, v)
				case core.Options:
					_, err = core.New(c.Store, &v)
				case core.SyncOptions:
					_, err = s.Sync(ctx, "app", declared("a"), &v)
				}
				if !errors.Is(err, core.ErrInvalid) {
					t.Errorf("%T with %s of 30 nanoseconds: got %v, want ErrInvalid", base, value.Type().FieldByIndex(field).Name, err)
				}
			}
		}
	})
}

// durationFields returns the index of each exported duration in a struct and in the structs that it holds.
func durationFields(t reflect.Type, parent []int) (all [][]int) {
	for field := range t.Fields() {
		index := slices.Concat(parent, field.Index)
		switch {
		case !field.IsExported():
		case field.Type == reflect.TypeFor[time.Duration]():
			all = append(all, index)
		case field.Type.Kind() == reflect.Struct:
			all = append(all, durationFields(field.Type, index)...)
		}
	}
	return all
}

// Version 0.6.0 accepted such a duration.
func TestStoredDurationWithoutAUnitStillRuns(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		c.Put(core.Job{ID: "a", Handler: "work", Schedule: core.Every(time.Minute), Retry: core.Retry{Max: 1, Delay: 30 * time.Second}})
		recs, err := c.Store.Get(t.Context(), core.GetQuery{Keys: []string{"job/a"}, Spec: true})
		c.Must(err)
		edited := recs[0]
		edited.Spec = bytes.Replace(edited.Spec, []byte(`"30s"`), []byte(`"30ns"`), 1)
		_, err = c.Store.Apply(t.Context(), []core.Op{{Old: recs[0], New: edited}})
		c.Must(err)

		c.Start(core.Options{}, nil)
		passFakeTime(90 * time.Second)
		if job := c.Job("a"); job.Retry.Delay != 30 || job.Counts.Succeeded == 0 {
			t.Errorf("the job is %+v", job)
		}
	})
}
