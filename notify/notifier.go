package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/base/httponce"
	"github.com/belfry-io/belfry/internal/explain"
)

// JobID is the ID of the notifier's job. It is also the name of that job's handler.
const JobID = "belfry:notify"

const (
	checkInterval = 15 * time.Second

	// phaseTime is the time limit for each of two phases of a run: reading the errors of failed
	// jobs, and sending messages. Together the phases stay well below the timeout of [Job].
	phaseTime = time.Minute
)

// Job returns the definition of the notification job. That job checks all other jobs for problems.
// While it is paused, no notifications are sent.
func Job() core.Job {
	return core.Job{
		ID: JobID, Schedule: core.Every(checkInterval), Recover: core.RecoverRerun, Disconnect: core.DisconnectStop,
		Timeout: 5 * time.Minute,
		// One failing receiver fails the attempt, so a growing delay would slow the checks for all.
		Retry: core.Retry{Max: 12, Delay: 10 * time.Second, Cap: 10 * time.Second},
	}
}

// A Notifier checks jobs and notifies receivers of failures and recoveries.
type Notifier struct {
	store  core.Store
	s      *admin.Client
	config Config
	client *http.Client
}

// New returns a Notifier that keeps its state in the given store. The given scheduler must use the
// same store. New returns an error if the configuration is invalid, and logs each of
// [Config.Warnings] to [Config.Logger].
func New(store core.Store, s *core.Scheduler, config *Config) (*Notifier, error) {
	n := &Notifier{store: store, config: *config, client: &http.Client{
		Timeout:   sendTimeout,
		Transport: httponce.Transport(),
		// Do not follow redirects. A redirected POST loses its body but would still count as
		// delivered.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	if s != nil { // a test of webhooks and mail needs no scheduler
		n.s = admin.New(s)
	}
	n.config.Receivers = slices.Clone(config.Receivers)
	if err := n.config.check(); err != nil {
		return nil, fmt.Errorf("notify: %w", err)
	}
	for _, warning := range n.config.Warnings() {
		cmp.Or(config.Logger, slog.Default()).Warn("unsafe setting in the notification configuration", slog.String("reason", warning))
	}
	return n, nil
}

// Run is the handler for the notification job (see [Job]). It checks the jobs and queues a notice
// for each new problem or recovery. It then sends all queued notices.
func (n *Notifier) Run(ctx context.Context, _ core.Run) error {
	m, err := n.check(ctx, nil)
	if errors.Is(err, errTakenOver) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(m.checkErr, n.deliver(ctx, m))
}

// errTakenOver skips a check without failing the run.
var errTakenOver = errors.New("another pod or backend has taken over the notification state")

// check reads the state, queues a notice for each new problem or recovery, and saves the result. If
// inUse is not nil, it must still be the stored state, so that the messages in flight match the queues.
func (n *Notifier) check(ctx context.Context, inUse *state) (*state, error) {
	m, loadErr := n.load(ctx) // read first, so that a record that a migration has sealed is never used
	migration, err := n.s.Migration(ctx)
	switch {
	case err != nil:
		return nil, err
	case migration != nil && migration.Role == admintype.MigrationSource: // the state moves first, and this job follows within seconds
		return nil, errTakenOver
	case loadErr != nil:
		return nil, loadErr
	case inUse != nil && inUse.record.Version != m.record.Version:
		return nil, errTakenOver
	}

	x, err := n.readSnapshot(ctx, m)
	if err != nil {
		return nil, err
	}
	m.updateIncidentNames()
	x.Migrating = x.Migrating || migration != nil
	if x.tasksErr != nil {
		m.checkErr = fmt.Errorf("cannot check the tasks: %w", x.tasksErr)
	}
	if !x.Migrating {
		failed, err := n.readTasks(ctx, m, x)
		if err != nil {
			return nil, err
		}
		n.reportTasks(ctx, m, failed, x.Now)
	}
	notices := n.addDetails(ctx, m.evaluate(x))
	if x.tasksErr == nil {
		m.checkErr = n.updateOpenProblems(ctx, x)
	}
	n.reportSummaries(ctx, m, slices.Concat(n.clusterSummaries(x), x.taskSummaries(), x.runSummaries(), x.subset.summaries(&m.Scan)), x)
	n.enqueue(m, notices)
	// Store the notices before sending them, so that they are not lost if this pod dies.
	if err := n.save(ctx, m); err != nil {
		return nil, err
	}
	return m, nil
}

// addDetails adds a dashboard link to each notice. It also adds the cause of each failure, which
// job listings omit.
func (n *Notifier) addDetails(ctx context.Context, notices []Notice) []Notice {
	deadline := time.Now().Add(phaseTime)
	outputs := 0
	for i := range notices {
		notice := &notices[i]
		notice.Link = n.link("jobs/" + explain.PathSegment(notice.Job))
		if notice.Kind != Failing || time.Now().After(deadline) {
			continue
		}
		cause, output := "", endOfOutput(notice.attempt)
		if notice.attempt == nil {
			cause, output = n.causeOf(ctx, notice.Job)
		}
		notice.Problem = cmp.Or(cause, notice.Problem)
		if output != "" && outputs < maxOutputs {
			notice.Output = output
			outputs++
		}
	}
	return notices
}

// link returns the URL of a dashboard page, or "" if no dashboard is configured.
func (n *Notifier) link(page string) string {
	if n.config.Dashboard == "" {
		return ""
	}
	return strings.TrimSuffix(n.config.Dashboard, "/") + "/#/" + page
}

// causeOf reads the cause of a job's latest failure, and the end of its output. They are empty if they
// cannot be read, so that the notice is still sent.
func (n *Notifier) causeOf(ctx context.Context, id string) (cause, output string) {
	j, err := n.s.Job(ctx, id)
	if err != nil {
		return "", ""
	}
	o := cmp.Or(explain.LastFailure(&j), explain.LastFailedAttempt(&j)) // a task can also fail by being skipped
	switch {
	case o == nil || explain.CauseOf(o) == "":
		return "", ""
	case j.EveryPod != "":
		return explain.OnPod(o, explain.CauseOf(o)), endOfOutput(o)
	}
	return explain.CauseOf(o), endOfOutput(o)
}
