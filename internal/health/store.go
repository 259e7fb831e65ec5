package health

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
)

// StoreCheckInterval is how often a long-running caller should use [ReadStore], which makes several
// requests to each server.
const StoreCheckInterval = time.Minute

// storeCheckTimeout exceeds the time for which a backend waits for a server that does not respond.
const storeCheckTimeout = 5 * time.Second

// A StoreReport is what the store reports about itself.
type StoreReport struct {
	Findings []core.Finding
	Rollback string // see [core.RollbackReporter]
}

// A StoreSource has the methods of [core.Scheduler] that a [StoreReport] needs.
type StoreSource interface {
	Store() core.Store
	Upgrade(ctx context.Context) (admin.Upgrade, error)
}

// A Check has the signature of [core.Checker.Check].
type Check func(context.Context) ([]core.Finding, error)

// CheckOf returns the store's own check, or one without findings.
func CheckOf(store core.Store) Check {
	if checker, ok := core.As[core.Checker](store); ok {
		return checker.Check
	}
	return func(context.Context) ([]core.Finding, error) { return nil, nil }
}

// ReadFindings returns the result of check, and any finding about the store's level.
func ReadFindings(ctx context.Context, s StoreSource, check Check) ([]core.Finding, error) {
	found, err := check(ctx)
	if err != nil {
		return nil, err
	}
	upgrade, err := s.Upgrade(ctx)
	return append(found, Upgrade(upgrade)...), err
}

// ReadRollback returns the result of [core.RollbackReporter], if the store implements it.
func ReadRollback(ctx context.Context, store core.Store) (string, error) {
	if reporter, ok := core.As[core.RollbackReporter](store); ok {
		return reporter.Rollback(ctx)
	}
	return "", nil
}

// ReadStore reads a whole report within a time limit.
func ReadStore(ctx context.Context, s StoreSource, check Check) (r StoreReport, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeCheckTimeout)
	defer cancel()
	if r.Rollback, err = ReadRollback(ctx, s.Store()); err == nil {
		r.Findings, err = ReadFindings(ctx, s, check)
	}
	return r, err
}

// StoreKinds returns the kinds that [StoreReport.Problems] can return.
func StoreKinds() []Kind {
	return []Kind{StoreRollback, StoreSpace, StoreMembers, StoreSetting, Upgrading}
}

// rollbackSubject is also the setting of a finding about a loss after which the pods have resumed.
const rollbackSubject = "rollback"

// Problems returns the problems in the report.
func (r *StoreReport) Problems() (found []Problem) {
	if r.Rollback != "" {
		p := Outage(core.ErrEpoch)
		p.Cause += ": " + r.Rollback
		found = append(found, p)
	}
	for _, f := range r.Findings {
		p := Problem{Kind: StoreSetting, Subject: f.Setting, Severity: severeIf(f.Severe), Cause: f.Problem, Remedy: Advise(f.Remedy)}
		switch {
		case f.Topic == core.TopicSpace:
			p.Kind = StoreSpace
		case f.Topic == core.TopicMembers:
			p.Kind = StoreMembers
		case f.Setting == rollbackSubject:
			p.Kind = StoreRollback
		case f.Setting == string(Upgrading):
			p.Kind = Upgrading
		}
		found = append(found, p)
	}
	return found
}

// BlocksPods reports whether the store rejects all claims and heartbeats.
func (r *StoreReport) BlocksPods() bool {
	return r.Rollback != "" || slices.ContainsFunc(r.Findings, isEtcdAlarm)
}

func isEtcdAlarm(f core.Finding) bool { return f.Severe && f.Setting == "alarm" }

// LacksVoters reports whether a Raft cluster has any finding about its number of voters. A cluster that
// has removed a dead voter can be left with only such a notice.
func (r *StoreReport) LacksVoters() bool {
	return slices.ContainsFunc(r.Findings, func(f core.Finding) bool { return f.Setting == "voters" })
}

// blockers returns the problems behind [StoreReport.BlocksPods].
func (r *StoreReport) blockers() []Problem {
	blocking := StoreReport{Rollback: r.Rollback}
	for _, f := range r.Findings {
		if isEtcdAlarm(f) {
			blocking.Findings = append(blocking.Findings, f)
		}
	}
	return blocking.Problems()
}

// withoutSymptoms removes the problems that follow from a store that blocks the pods. Their remedies,
// such as starting a pod, would not help.
func (x *Judge) withoutSymptoms(problems []Problem) []Problem {
	if len(problems) == 0 || !x.Store.BlocksPods() {
		return problems
	}
	symptoms := []Kind{JobUnserved, JobOverdue, TasksUnserved, TasksStalled, TasksLate, PodSilent}
	return slices.DeleteFunc(problems, func(p Problem) bool { return slices.Contains(symptoms, p.Kind) })
}

// Outage returns the problem behind an error of the store. It quotes nothing from err, so a client
// without credentials may see it.
func Outage(err error) Problem {
	p := Problem{Kind: StoreDown, Subject: "backend", Severity: Severe}
	switch {
	case errors.Is(err, core.ErrEpoch):
		p.Kind, p.Subject = StoreRollback, rollbackSubject
		p.Cause = "the store was rolled back or emptied, and the pods that noticed have stopped claiming"
		p.Remedy = Advise("restore newer data if you have any; to resume all pods with the current data, run belfry adopt")
	case errors.Is(err, core.ErrMigrated):
		p.Kind, p.Subject = Migrating, string(Migrating)
		p.Cause, p.Remedy = "the jobs have moved to another backend", Advise(movedRemedy)
	case errors.Is(err, core.ErrFull):
		p.Kind = StoreSpace
		p.Cause, p.Remedy = "the store is full", Advise("free space in the store, or raise its quota")
	case errors.Is(err, core.ErrFormat):
		p.Cause, p.Remedy = "the store has data in a format that this version cannot read", Advise("upgrade belfry")
	case errors.Is(err, core.ErrRefused):
		p.Cause, p.Remedy = "the store refuses requests", Advise("check the credentials, and the store's permissions and settings")
	default:
		p.Cause, p.Remedy = "the store is not responding", Advise("check the network, and that the store's servers are running and have a quorum")
	}
	return p
}
