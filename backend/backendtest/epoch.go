package backendtest

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
)

func epochCases() []Case {
	return []Case{
		{"epoch and server", []string{
			"identifies the responding server; changes when a different or restarted server responds",
		}, epochConstant},
		{"emptied", []string{
			"Apply rejects the batch with [ErrEpoch] if this client can tell from earlier responses that the store was emptied, restored or rolled back",
			"An empty batch is treated like any other: Apply either fails with [ErrEpoch] or sets the Now, Epoch and Server fields of its response",
			"identifies the generation of the store's data; changes when the store is emptied or adopted (see [Adopter])",
		}, emptied},
		{"adopt", []string{
			"An Adopter is a Store that can start a new epoch (a generation of the data)",
			"A new epoch lets an operator resume work after the store was emptied or rolled back",
		}, adopt},
		{"adoption is followed", []string{
			"After one client calls Adopt, the other clients switch to the new epoch automatically",
			"Each of those clients may receive one more [ErrEpoch] before it switches",
		}, adoptionFollowed},
		{"rejoin", []string{
			"A Rejoiner is a Store whose connection can switch to the store's current epoch without affecting other clients, which lets a client resume after a backup was restored into the emptied store",
			"Rejoin makes the connection forget the epoch and the commits that it has seen, so that its next call of Apply accepts the store's current data",
		}, rejoin},
	}
}

// epochConstant checks that the epoch is stable across calls and connections, and that the server
// name is stable on one connection.
func epochConstant(e *env) error {
	want := e.apply(e.store)
	if want.Epoch == "" || want.Server == "" {
		return fmt.Errorf("epoch is %q and server is %q, want both non-empty", want.Epoch, want.Server)
	}
	other := e.connect()
	for i := range 5 {
		for _, s := range []core.Store{e.store, other} {
			got := e.apply(s, create(record(fmt.Sprintf("%d-%t", i, s == other))))
			if got.Epoch != want.Epoch {
				return fmt.Errorf("epoch changed to %q from %q", got.Epoch, want.Epoch)
			}
			if s == e.store && got.Server != want.Server {
				return fmt.Errorf("server changed to %q from %q", got.Server, want.Server)
			}
		}
	}
	return nil
}

// observeEpoch writes a record so that the connection has seen the store's data, and returns the
// epoch.
func (e *env) observeEpoch(s core.Store) string {
	a := e.apply(s, create(record("told")))
	if err := a.Results[0].Err; err != nil {
		failf("apply: %w", err)
	}
	return a.Epoch
}

// wantErrEpoch checks that both empty and non-empty batches fail with ErrEpoch.
func (e *env) wantErrEpoch(s core.Store) error {
	for _, ops := range [][]core.Op{nil, {create(record("a"))}} {
		if _, err := s.Apply(e.ctx, ops); !errors.Is(err, core.ErrEpoch) {
			return fmt.Errorf("a batch of %d after the store was emptied: got %v, want %w", len(ops), err, core.ErrEpoch)
		}
	}
	return nil
}

// emptied empties the store while a connection is open and checks that the connection detects it.
// If the Place cannot be emptied, it checks only that a new connection sees the same epoch.
func emptied(e *env) error {
	before := e.observeEpoch(e.store)
	if e.canEmpty() {
		if err := e.place.Empty(e.ctx); err != nil {
			return fmt.Errorf("empty the store: %w", err)
		}
		if err := cmp.Or(e.wantErrEpoch(e.store), e.wantErrEpoch(e.store)); err != nil {
			return err
		}
	}
	next := e.connect()
	a := e.apply(next)
	if (a.Epoch != before) != e.canEmpty() {
		return fmt.Errorf("epoch is %q and was %q; store was emptied: %t", a.Epoch, before, e.canEmpty())
	}
	return nil
}

// adopt calls Adopt twice and checks that each call starts a new epoch. It first empties the store
// if the Place supports that.
func adopt(e *env) error {
	adopter, ok := optionalOf[core.Adopter](e, e.store)
	if !ok {
		return nil // Adopter is optional
	}
	before := e.observeEpoch(e.store)
	if e.canEmpty() {
		if err := cmp.Or(e.place.Empty(e.ctx), e.wantErrEpoch(e.store)); err != nil {
			return err
		}
	}
	for range 2 {
		epoch, err := adopter.Adopt(e.ctx)
		if err != nil {
			return fmt.Errorf("adopt: %w", err)
		}
		a := e.apply(e.store)
		if a.Epoch != epoch || epoch == before || epoch == "" {
			return fmt.Errorf("Adopt returned %q, but the epoch is %q and was %q", epoch, a.Epoch, before)
		}
		before = epoch
	}
	e.mustApply(e.store, create(record("goes on")))
	return nil
}

// rejoin checks that a refused connection can switch to the epoch of an emptied store, and that other
// connections stay refused.
func rejoin(e *env) error {
	rejoiner, ok := optionalOf[core.Rejoiner](e, e.store)
	if !ok || !e.canEmpty() {
		return nil // Rejoiner is optional
	}
	other := e.connect()
	e.observeEpoch(e.store)
	e.mustApply(other, create(record("other")))
	if err := cmp.Or(e.place.Empty(e.ctx), e.wantErrEpoch(e.store)); err != nil {
		return err
	}
	if _, err := e.store.Get(e.ctx, core.GetQuery{Keys: []string{"told"}}); err != nil {
		return fmt.Errorf("a refused connection cannot read: %w", err)
	}
	rejoiner.Rejoin()
	e.observeEpoch(e.store)
	return e.wantErrEpoch(other)
}

// adoptionFollowed adopts the store on one connection and checks that another connection switches
// to the new epoch. If the Place can be emptied, it repeats the check on an emptied store.
func adoptionFollowed(e *env) error {
	adopter, ok := optionalOf[core.Adopter](e, e.store)
	if !ok {
		return nil // Adopter is optional
	}
	other := e.connect()
	e.observeEpoch(other)
	if err := e.checkFollowsAdoption(adopter, other); err != nil || !e.canEmpty() {
		return err
	}
	if err := cmp.Or(e.place.Empty(e.ctx), e.wantErrEpoch(other)); err != nil {
		return err
	}
	if err := e.checkFollowsAdoption(adopter, other); err != nil {
		return fmt.Errorf("after the store was emptied: %w", err)
	}
	return e.checkAdoptionByNewClient(other)
}

// checkAdoptionByNewClient empties the store while other is connected. A new connection, which
// never saw the old epoch, must be able to see the rollback and to adopt the store on behalf of
// other.
func (e *env) checkAdoptionByNewClient(other core.Store) error {
	if _, ok := optionalOf[core.RollbackReporter](e, other); !ok {
		return nil
	}
	refused := time.Now()
	if err := cmp.Or(e.place.Empty(e.ctx), e.wantErrEpoch(other)); err != nil {
		return err
	}
	fresh := e.connect()
	reporter, ok := core.As[core.RollbackReporter](fresh)
	if !ok {
		return errors.New("only some connections report rollbacks")
	}
	if err := e.wantRollbackReported(reporter, other, refused); err != nil {
		return err
	}
	if err := e.checkFollowsAdoption(reporter, other); err != nil {
		return fmt.Errorf("adoption by a new client: %w", err)
	}
	if problem, err := reporter.Rollback(e.ctx); err != nil || problem != "" {
		return cmp.Or(err, fmt.Errorf("rollback %q is still reported after the adoption", problem))
	}
	return nil
}

// wantRollbackReported checks that reporter knows of other, which was refused no earlier than the
// given time. If the report may have expired since then, it has other refused again.
func (e *env) wantRollbackReported(reporter core.RollbackReporter, other core.Store, refused time.Time) error {
	for {
		problem, err := reporter.Rollback(e.ctx)
		if err != nil || problem != "" {
			return err
		}
		if time.Since(refused) < core.RollbackReportTTL/2 { // a store need not record every refusal
			return errors.New("a client was refused, but no rollback is reported")
		}
		refused = time.Now()
		if err := e.wantErrEpoch(other); err != nil {
			return err
		}
	}
}

// checkFollowsAdoption adopts the store and checks that the other connection switches to the new
// epoch.
func (e *env) checkFollowsAdoption(adopter core.Adopter, other core.Store) error {
	epoch, err := adopter.Adopt(e.ctx)
	if err != nil {
		return fmt.Errorf("adopt: %w", err)
	}
	a, err := other.Apply(e.ctx, nil)
	if errors.Is(err, core.ErrEpoch) {
		a, err = other.Apply(e.ctx, nil)
	}
	if err != nil {
		return fmt.Errorf("another connection still fails after adoption: %w", err)
	}
	if a.Epoch != epoch {
		return fmt.Errorf("another connection is in epoch %q, want the adopted epoch %q", a.Epoch, epoch)
	}
	return nil
}
