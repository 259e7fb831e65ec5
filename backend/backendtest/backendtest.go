// Package backendtest is the conformance suite for belfry backends. It has a test case for every
// rule in the contract of [core.Store] and [core.Locker] that can be tested from outside. Each
// failure quotes the rules that the case enforces. A backend runs the suite from its own tests:
//
//	func TestContract(t *testing.T) {
//		backendtest.Run(t, func(t *testing.T) backendtest.Place {
//			dir := t.TempDir() // or any other empty, isolated location
//			return backendtest.Place{Connect: func(ctx context.Context) (core.Store, error) { return open(ctx, dir) }}
//		})
//	}
//
// A slow or stalled machine does not make a case fail, provided that the store's own calls do not
// time out. Give the store under test a request timeout of a minute or so.
//
// The suite skips only the cases of optional features that a store lacks, and lists those features.
// Cases return errors instead of failing a test directly, so that the suite itself can be tested (see
// [Case.Check]).
package backendtest

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
)

// A Place is an empty, isolated storage location that stores can connect to, such as a database, a
// key prefix or a directory.
type Place struct {
	// Connect opens a new connection to the Place's storage. Each connection represents a separate
	// pod. The test suite closes every connection that it opens.
	Connect func(ctx context.Context) (core.Store, error)

	// Empty is an optional function that simulates data loss. It must delete all data without
	// notifying the open connections. If Empty is nil, the suite does not test data loss, so you
	// must write that test yourself.
	Empty func(ctx context.Context) error

	// NoClock must be true if the store has no clock of its own. A store without a clock must
	// return the zero [time.Time] in the Now field of every result.
	NoClock bool
}

// A Case is a test case that enforces one or more rules of the [core.Store] contract.
type Case struct {
	Name  string
	Rules []string // the enforced sentences, quoted verbatim from the contract

	run func(*env) error
}

// Run runs every case as a subtest. It calls fresh to create an empty Place for each case.
func Run(t *testing.T, fresh func(t *testing.T) Place) {
	t.Helper()
	var all []string
	for _, c := range Cases() {
		t.Run(strings.ReplaceAll(c.Name, " ", "_"), func(t *testing.T) {
			missing, err := c.check(t.Context(), fresh(t))
			if err != nil {
				t.Fatalf("%v\n\tthe contract requires:\n\t- %s", err, strings.Join(c.Rules, "\n\t- "))
			}
			if len(missing) > 0 {
				all = append(all, missing...)
				t.Skipf("not tested completely, because this is missing: %s", strings.Join(missing, ", "))
			}
		})
	}
	if slices.Sort(all); len(all) > 0 {
		t.Logf("not tested, because the store or the Place lacks them: %s", strings.Join(slices.Compact(all), ", "))
	}
}

// Check runs the case in an empty Place. It returns an error that describes the contract violation,
// or nil if the case passes. Check closes the connections that it opens.
func (c Case) Check(ctx context.Context, place Place) error {
	_, err := c.check(ctx, place)
	return err
}

// check also returns the optional features that the case would have tested.
func (c Case) check(ctx context.Context, place Place) (missing []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, caseTimeout)
	defer cancel()
	e := &env{ctx: ctx, place: place}
	defer func() { err = errors.Join(err, e.close()) }()
	err = catch(func() error {
		e.store = e.connect()
		return c.run(e)
	})
	return e.missing, err
}

// Cases returns all cases, in the recommended order for implementing a new backend.
func Cases() []Case {
	return slices.Concat(
		casCases(),
		batchCases(),
		getCases(),
		dueCases(),
		dueRangeCases(),
		listCases(),
		logCases(),
		incidentCases(),
		hostileCases(),
		sizeCases(),
		pageCases(),
		watchCases(),
		sessionCases(),
		sessionEndCases(),
		stalenessCases(),
		epochCases(),
		contextCases(),
		closeCases(),
		concurrentCases(),
	)
}

// env holds the context and connections of a running case.
type env struct {
	ctx    context.Context //nolint:containedctx // an env lasts for only one case
	place  Place
	store  core.Store // the first connection
	opened []core.Store

	missing []string // the optional features that the case could not test
}

// optionalOf returns an optional interface of a connection, or records that it is missing.
func optionalOf[T any](e *env, store core.Store) (T, bool) {
	found, ok := core.As[T](store)
	if !ok {
		e.lacks(reflect.TypeFor[T]().String())
	}
	return found, ok
}

// canEmpty reports whether the Place can be emptied, and records it if not.
func (e *env) canEmpty() bool {
	if e.place.Empty == nil {
		e.lacks("Place.Empty")
	}
	return e.place.Empty != nil
}

func (e *env) lacks(feature string) {
	if !slices.Contains(e.missing, feature) {
		e.missing = append(e.missing, feature)
	}
}

// connect opens another connection.
func (e *env) connect() core.Store {
	s, err := e.place.Connect(e.ctx)
	if err != nil {
		failf("connect: %w", err)
	}
	e.opened = append(e.opened, s)
	return s
}

// disconnect closes a connection.
func (e *env) disconnect(s core.Store) {
	if err := s.Close(); err != nil {
		failf("close: %w", err)
	}
}

// close closes every connection that the case left open.
func (e *env) close() error {
	var errs []error
	for _, s := range e.opened {
		if err := s.Close(); err != nil && !errors.Is(err, core.ErrClosed) {
			errs = append(errs, fmt.Errorf("close: %w", err))
		}
	}
	return errors.Join(errs...)
}
