package podcmd

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
)

// Running pods survive a file that has become invalid. A restarted pod must survive it too, or the
// cluster would lose its pods one by one, long after the change. On a first start there is nothing to
// keep running, so the pod exits instead.

// raftProbeTimeout limits how long a pod with an invalid file looks for an existing Raft cluster. On
// a first start, no member will ever respond.
const raftProbeTimeout = 5 * time.Second

// checkFiles returns the errors of the pod's files, or logs them if the pod must start regardless.
// It runs before the store is opened, so that a failed first start bootstraps no Raft cluster.
func (plan *podPlan) checkFiles(ctx context.Context, env *cmdutil.Env) error {
	err := plan.problems.err()
	if err == nil || plan.length > 0 { // a timed run exists only to run its file
		return err
	}
	if !isRaftMember(env, plan.url) && !plan.backendHasJobs(ctx, env) {
		return err
	}
	plan.problems.log(plan.options.Logger)
	return nil
}

// survivesImport reports whether the pod starts although the import of its job file failed with err.
func (plan *podPlan) survivesImport(ctx context.Context, s *core.Scheduler, err error) bool {
	refused := errors.Is(err, core.ErrInvalid) || errors.Is(err, core.ErrFull) || errors.Is(err, core.ErrFormat)
	ctx, cancel := context.WithTimeout(ctx, plan.wait)
	defer cancel()
	return refused && plan.length == 0 && hasJobs(ctx, s)
}

// isRaftMember reports whether the pod has a data directory that belongs to a Raft cluster. It needs
// no other member, because the cluster may lack a quorum without this pod.
func isRaftMember(env *cmdutil.Env, url string) bool {
	if url == cmdutil.BareRaft {
		base, err := localRaftDir(env)
		isMember := func(l localMember) bool { return l.standing.Member }
		return err == nil && slices.ContainsFunc(localMembers(base, backend.LocalRaft(), raft.ReadStanding), isMember)
	}
	settings, err := raft.ParseURL(url)
	if err != nil || settings.Dir == "" {
		return false
	}
	standing, err := raft.ReadStanding(settings.Dir)
	return err == nil && standing.Member
}

// backendHasJobs connects as a client and calls hasJobs. It returns false if the backend is
// unreachable.
func (plan *podPlan) backendHasJobs(ctx context.Context, env *cmdutil.Env) bool {
	wait := plan.wait
	if cmdutil.IsRaft(plan.url) {
		wait = min(wait, raftProbeTimeout)
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	store, err := env.OpenAsClient(ctx, plan.url)
	if err != nil {
		return false
	}
	defer store.Close() //nolint:errcheck // the store is only read
	s, err := core.New(store, nil)
	return err == nil && hasJobs(ctx, s)
}

// hasJobs reports whether the store is known to hold a job or a task.
func hasJobs(ctx context.Context, s *core.Scheduler) bool {
	found := false
	for _, err := range s.Jobs(ctx, core.JobQuery{Limit: 1}) {
		found = err == nil
	}
	return found
}
