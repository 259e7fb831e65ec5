package backendtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
)

func contextCases() []Case {
	return []Case{
		{"context has ended", []string{
			"Every method returns promptly once its context is done, with an error that wraps the context's error",
		}, contextEnded},
		{"context ends amid", []string{
			"The exception is an Apply call that has already sent operations: it reports ErrUncertain in the result of each operation that it sent",
			"If Apply returns an error for the whole batch, none of the operations will ever take effect",
		}, contextEndsDuringApply},
	}
}

// A call invokes one store method with valid arguments.
type call struct {
	method string
	do     func(ctx context.Context, s core.Store) error
}

// calls returns a call for every method except Close and Watch, which returns nil on cancellation.
// The given session must be open.
func calls(opened core.Session) []call {
	return []call{
		{"apply", func(ctx context.Context, s core.Store) error {
			_, err := s.Apply(ctx, []core.Op{create(record("a"))})
			return err
		}},
		{"apply of an empty batch", func(ctx context.Context, s core.Store) error {
			_, err := s.Apply(ctx, nil)
			return err
		}},
		{"get", func(ctx context.Context, s core.Store) error {
			_, err := s.Get(ctx, core.GetQuery{Keys: []string{"a"}})
			return err
		}},
		{"due", func(ctx context.Context, s core.Store) error {
			_, err := s.Due(ctx, wholeQueue(7))
			return err
		}},
		{"list", func(ctx context.Context, s core.Store) error {
			_, err := s.List(ctx, core.ListQuery{Limit: 1})
			return err
		}},
		{"log", func(ctx context.Context, s core.Store) error {
			_, err := s.Log(ctx, core.LogQuery{Limit: 1})
			return err
		}},
		{"open session", func(ctx context.Context, s core.Store) error {
			_, err := s.OpenSession(ctx, session("another"))
			return err
		}},
		{"renew session", func(ctx context.Context, s core.Store) error {
			_, err := s.RenewSession(ctx, opened)
			return err
		}},
		{"sessions", func(ctx context.Context, s core.Store) error {
			_, err := s.Sessions(ctx)
			return err
		}},
		{"end session", func(ctx context.Context, s core.Store) error {
			return s.EndSession(ctx, opened.ID, opened.Beat)
		}},
	}
}

// contextEnded calls every method with a context that is already done, and checks that nothing
// changes.
func contextEnded(e *env) error {
	s := e.open(e.store, "one")
	cancelled, cancel := context.WithCancel(e.ctx)
	cancel()
	expired, cancel := context.WithDeadline(e.ctx, time.Now().Add(-time.Second))
	defer cancel()
	for _, ctx := range []context.Context{cancelled, expired} {
		for _, c := range calls(s) {
			if err := e.checkReturnsPromptly(ctx, c); err != nil {
				return err
			}
		}
	}
	if _, there := e.findSession(e.store, "another"); there {
		return errors.New("a call with a done context opened a session")
	}
	return cmp.Or(e.wantRecords(e.store, core.Record{Key: "a"}), e.wantListed(e.store, s))
}

// checkReturnsPromptly checks that a call returns promptly with its context's error.
func (e *env) checkReturnsPromptly(ctx context.Context, c call) error {
	var err error
	if !returnsPromptly(func() { err = c.do(ctx, e.store) }) {
		return fmt.Errorf("%s with a done context took more than %v", c.method, returnTimeout)
	}
	if !errors.Is(err, ctx.Err()) {
		return fmt.Errorf("%s with a done context: got %v, want %w", c.method, err, ctx.Err())
	}
	return nil
}

// contextEndsDuringApply lets contexts expire while batches are in flight, and checks the result of
// each operation.
func contextEndsDuringApply(e *env) error {
	for round := range 60 {
		timeout := time.Duration(round) * 50 * time.Microsecond
		ctx, cancel := context.WithTimeout(e.ctx, timeout)
		var ops []core.Op
		for i := range 20 {
			op := create(dueRecord(fmt.Sprintf("key-%d-%d", round, i), time.Second))
			op.Old.Stripe = i
			ops = append(ops, op)
		}
		var (
			a   core.Applied
			err error
		)
		prompt := returnsPromptly(func() { a, err = e.store.Apply(ctx, ops) })
		ended := ctx.Err()
		cancel()
		if !prompt {
			return fmt.Errorf("round %d: apply took more than %v, although its context expired after %v", round, returnTimeout, timeout)
		}
		if err != nil {
			err = e.checkNothingChanged(ops, err, ended)
		} else {
			err = e.checkResults(ops, a.Results)
		}
		if err != nil {
			return fmt.Errorf("round %d: %w", round, err)
		}
	}
	return nil
}

// checkNothingChanged checks that a batch that failed with its context's error wrote nothing.
func (e *env) checkNothingChanged(ops []core.Op, err, ended error) error {
	if ended == nil || !errors.Is(err, ended) {
		return fmt.Errorf("apply: got %v, want the context's error %v", err, ended)
	}
	e.wait(10 * time.Millisecond)
	absent := make([]core.Record, len(ops))
	for i := range ops {
		absent[i].Key = ops[i].Old.Key
	}
	if err := e.wantRecords(e.store, absent...); err != nil {
		return fmt.Errorf("apply returned an error but changed a record: %w", err)
	}
	return nil
}

// checkResults checks that each operation was applied. It resends uncertain operations, which must
// either succeed or turn out to have been applied already.
func (e *env) checkResults(ops []core.Op, results []core.Result) error {
	if err := checkResultCount(ops, results); err != nil {
		return err
	}
	var (
		want      []core.Record
		uncertain []core.Op
	)
	for i, res := range results {
		switch {
		case res.Err == nil:
			want = append(want, applied(ops[i], res))
		case errors.Is(res.Err, core.ErrUncertain):
			uncertain = append(uncertain, ops[i])
		default:
			return fmt.Errorf("operation %d: got %v, want nil or %w", i, res.Err, core.ErrUncertain)
		}
	}
	resent := e.resendCreates(uncertain)
	return e.wantRecords(e.store, append(want, resent...)...)
}

// resendCreates resends create operations whose results are uncertain, and returns the records that
// must then exist.
func (e *env) resendCreates(ops []core.Op) []core.Record {
	if len(ops) == 0 {
		return nil
	}
	results := e.apply(e.store, ops...).Results
	records := make([]core.Record, len(ops))
	for i, res := range results {
		if errors.Is(res.Err, core.ErrConflict) {
			res = core.Result{Version: res.Current.Version}
		}
		if res.Err != nil {
			failf("%s: %w", ops[i].Old.Key, res.Err)
		}
		records[i] = applied(ops[i], res)
	}
	return records
}
