package explain

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// raiseTimeout limits the reads for the comparison, because an override is often urgent.
const raiseTimeout = 5 * time.Second

// A LimitReader reads the limits and rates that an override can replace.
type LimitReader interface {
	Maintenance(ctx context.Context) (admin.Maintenance, error)
	TaskPage(ctx context.Context, q core.TaskQuery) (tasks []core.JobStatus, next string, err error)
	Jobs(ctx context.Context, q core.JobQuery) iter.Seq2[core.JobStatus, error]
}

// RaiseWarnings returns a warning for each limit or rate that o replaces with a value that allows
// more. Call it before o is stored. A read that fails becomes a warning too, so that it neither
// prevents the override nor suggests that the override is stricter.
func RaiseWarnings(ctx context.Context, s LimitReader, o *core.Override) (warnings []string) {
	if o.Limit <= 0 && o.Rate.Per <= 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, raiseTimeout)
	defer cancel()
	old, err := readReplaced(ctx, s, o)
	for _, v := range old.limits {
		if v.limit > 0 && o.Limit > v.limit {
			warnings = append(warnings, fmt.Sprintf("the new limit %d allows more concurrent runs than the limit %d of %s; to throttle, set a limit of at most %[2]d",
				o.Limit, v.limit, v.owner))
		}
	}
	for _, v := range old.rates {
		if excess, allowsMore := rateExcess(o, v.rate); allowsMore {
			warnings = append(warnings, fmt.Sprintf("the new rate %v allows more starts%s than the rate %v of %s; to throttle, set a rate of at most %[3]v",
				o.Rate, excess, v.rate, v.owner))
		}
	}
	if err != nil {
		warnings = append(warnings, fmt.Sprintf("the new value may allow more than the old one, which is unknown (%v); check that it is strict enough", err))
	}
	return warnings
}

// rateExcess reports whether the rate of o allows more starts than old, and returns a phrase with the
// numbers if the two rates have different windows.
//
// A queue spreads its starts evenly, so only its average matters. A group can use all starts of a
// window at once, so 100/1h allows more than 10/1m although its average is lower.
func rateExcess(o *core.Override, old core.Rate) (phrase string, allowsMore bool) {
	if o.Rate.Per <= 0 || old.IsZero() {
		return "", false
	}
	if o.Queue != "" || o.Rate.Per == old.Per {
		return "", compareAverages(o.Rate, old) > 0
	}
	bursts := (old.Per + o.Rate.Per - 1) / o.Rate.Per // that fit into one window of the old rate
	most := int64(bursts) * int64(o.Rate.Starts)
	return fmt.Sprintf(" (up to %d in %s)", most, timetext.Short(old.Per)), most > int64(old.Starts)
}

func compareAverages(a, b core.Rate) int {
	return cmp.Compare(int64(a.Starts)*b.Per.Milliseconds(), int64(b.Starts)*a.Per.Milliseconds())
}

// An oldValue is a limit and a rate, either of which can be zero, and a phrase for what has set them.
type oldValue struct {
	limit int
	rate  core.Rate
	owner string
}

// replacedValues holds the values with which each setting of an override is compared.
type replacedValues struct{ limits, rates []oldValue }

// readReplaced returns the values that o replaces, as far as it could read them. These are the earlier
// override, and the value that would apply without it: a lasting override below a temporary one, and
// otherwise the group's own value.
func readReplaced(ctx context.Context, s LimitReader, o *core.Override) (old replacedValues, err error) {
	m, err := s.Maintenance(ctx)
	if err != nil {
		return old, err
	}
	temporary, lasting := overrideLayers(m.Overrides, o)
	old.limits = []oldValue{lasting}
	old.rates = []oldValue{lasting}
	isTemporary := !o.Until.IsZero()
	if isTemporary {
		old.limits = append(old.limits, temporary)
		old.rates = append(old.rates, temporary)
	}

	replacesOwnLimit := o.Limit > 0 && (!isTemporary || lasting.limit == 0)
	replacesOwnRate := !o.Rate.IsZero() && (!isTemporary || lasting.rate.IsZero())
	if o.Group == "" || !replacesOwnLimit && !replacesOwnRate {
		return old, nil
	}
	members, err := readGroupMembers(ctx, s, o.Group)
	if replacesOwnLimit {
		old.limits = append(old.limits, lowestLimit(members))
	}
	if replacesOwnRate {
		old.rates = append(old.rates, lowestExceededRate(members, o))
	}
	return old, err
}

// overrideLayers returns the temporary and the lasting values of the group or queue of o.
func overrideLayers(inEffect []core.Override, o *core.Override) (temporary, lasting oldValue) {
	temporary.owner = "the previous temporary override"
	lasting.owner = "the previous override"
	for i := range inEffect {
		switch e := &inEffect[i]; {
		case e.Group != o.Group || e.Queue != o.Queue:
		case e.Until.IsZero():
			lasting.fill(e.Limit, e.Rate)
		default:
			temporary.fill(e.Limit, e.Rate)
			lasting.fill(e.ThenLimit, e.ThenRate)
		}
	}
	return temporary, lasting
}

// fill sets the values that v does not have yet.
func (v *oldValue) fill(limit int, rate core.Rate) {
	v.limit = cmp.Or(v.limit, limit)
	v.rate = cmp.Or(v.rate, rate)
}

// readGroupMembers returns the own values of a group's jobs, and of its first tasks in each state
// that the due index can search by group.
func readGroupMembers(ctx context.Context, s LimitReader, group string) (members []oldValue, _ error) {
	for _, state := range []core.TaskState{core.TaskWaiting, core.TaskRunning, core.TaskRetrying, core.TaskScheduled} {
		tasks, _, err := s.TaskPage(ctx, core.TaskQuery{Group: group, State: state, Brief: true})
		if err != nil {
			return members, err
		}
		for i := range tasks {
			members = append(members, ownValue(&tasks[i].Job, "the group's tasks"))
		}
	}

	jobs := 0
	for job, err := range s.Jobs(ctx, core.JobQuery{SkipTasks: true, Limit: admin.MaxSurvey}) {
		if err != nil {
			return members, err
		}
		jobs++
		if job.Group == group {
			members = append(members, ownValue(&job.Job, "the job "+job.ID))
		}
	}
	if jobs == admin.MaxSurvey && len(members) == 0 {
		return nil, fmt.Errorf("none of the first %d jobs is in the group", jobs)
	}
	return members, nil
}

// ownValue returns the values of a job or task that an override replaces. An ordered task keeps its limit.
func ownValue(job *core.Job, owner string) oldValue {
	v := oldValue{rate: job.GroupRate, owner: owner}
	if !job.Ordered {
		var count admintype.GroupCount
		admin.AddToGroup(&count, job)
		v.limit = count.Limit
	}
	return v
}

func lowestLimit(members []oldValue) (lowest oldValue) {
	for _, v := range members {
		if v.limit > 0 && (lowest.limit == 0 || v.limit < lowest.limit) {
			lowest = v
		}
	}
	return lowest
}

// lowestExceededRate returns the member with the lowest average among those whose rate o exceeds.
func lowestExceededRate(members []oldValue, o *core.Override) oldValue {
	exceeded := slices.DeleteFunc(slices.Clone(members), func(v oldValue) bool {
		_, allowsMore := rateExcess(o, v.rate)
		return !allowsMore
	})
	if len(exceeded) == 0 {
		return oldValue{}
	}
	return slices.MinFunc(exceeded, func(a, b oldValue) int { return compareAverages(a.rate, b.rate) })
}
