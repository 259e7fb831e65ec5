package notify

import (
	"cmp"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
)

// A subject is the job or task by which a notice is routed.
type subject struct {
	id    string // empty if the notice is about several jobs
	queue string // empty if the queue is unknown
}

func subjectOf(j *core.Job) subject {
	return subject{id: j.ID, queue: cmp.Or(j.Queue, core.DefaultQueue)}
}

// selects reports whether the receiver gets the notice.
func (r *Receiver) selects(notice *Notice) bool {
	switch {
	case notice.receivers != nil:
		return slices.Contains(notice.receivers, r.Name)
	case notice.broadcast:
		return notice.about.queue == "" || r.coversQueue(notice.about.queue)
	}
	return r.matches(notice.about, notice.Labels)
}

func (r *Receiver) coversQueue(queue string) bool {
	return len(r.Queues) == 0 || slices.Contains(r.Queues, queue)
}

// matches reports whether a job passes all filters of the receiver. It asks a [admintype.Grant], so that
// a team's receiver and its token cover the same jobs.
func (r *Receiver) matches(job subject, labels map[string]string) bool {
	if job.id == "" && len(r.Prefixes) > 0 || job.queue == "" && len(r.Queues) > 0 {
		return false
	}
	scope := admin.Access{{Role: admintype.RoleViewer, Prefixes: r.Prefixes, Queues: r.Queues}}
	return hasLabels(labels, r.Labels) && scope.AllowsJob(admintype.RoleViewer, &core.Job{ID: job.id, Queue: job.queue})
}

// hasLabels reports whether job contains all of the wanted labels.
func hasLabels(job, asked map[string]string) bool {
	for k, v := range asked {
		if is, ok := job[k]; !ok || is != v {
			return false
		}
	}
	return true
}

// checkFilters rejects the filters that would silently select every job or none.
func (r *Receiver) checkFilters(at string, invalid func(field, problem, remedy string)) {
	check := func(field string, list []string, example string) {
		if slices.ContainsFunc(list, func(item string) bool { return item == "" || strings.Contains(item, ",") }) {
			invalid(at+"."+field, "an item is empty or contains a comma", "use a list such as "+example)
		}
	}
	check("prefixes", r.Prefixes, "[billing/, shop/]")
	check("queues", r.Queues, "[billing, default]")
}
