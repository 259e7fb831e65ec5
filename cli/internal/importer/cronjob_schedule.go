package importer

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// schedule converts the schedule with the semantics of Kubernetes, which uses robfig/cron v3.
func (c *cronJob) schedule(e *Entry, opts Options) {
	expr, zone := timetext.CutZone(strings.TrimSpace(c.Spec.Schedule))
	if length, ok := strings.CutPrefix(expr, "@every "); ok {
		d, err := time.ParseDuration(strings.TrimSpace(length))
		if err != nil {
			e.Lost = fmt.Sprintf("%q is not a duration", length)
			return
		}
		e.Job.Schedule = core.Every(max(d.Truncate(time.Second), time.Second))
		e.remark(intervalRemark)
		return
	}
	if zone != "" && c.Spec.TimeZone != "" && zone != c.Spec.TimeZone {
		e.remark("timeZone %s is ignored because the schedule specifies %s", c.Spec.TimeZone, zone)
	}
	if zone = cmp.Or(zone, c.Spec.TimeZone, opts.Zone); zone == "" {
		zone = "UTC"
		e.remark("the CronJob has no timeZone, so UTC is assumed; if the cluster uses another time zone, pass --tz")
	}
	if fields := strings.Fields(expr); len(fields) == len(cronFields()) {
		expr = kubernetesCron(fields)
	} else if !strings.HasPrefix(expr, "@") {
		e.Lost = fmt.Sprintf("spec.schedule has %d fields; Kubernetes requires five", len(fields))
		return
	}
	e.Job.Schedule = core.Cron(expr, zone)
}

// kubernetesCron converts the five fields of a Kubernetes schedule.
//
// In Kubernetes, a day needs to match only one of the two day fields, unless one field contains *
// without a step. In belfry, a * with a step also requires both fields to match, so such a * is
// rewritten as a range.
func kubernetesCron(fields []string) string {
	for i := range fields {
		fields[i] = kubernetesField(fields[i], cronFields()[i])
	}
	if fields[dayOfMonth] != "*" && fields[dayOfWeek] != "*" {
		for _, i := range []int{dayOfMonth, dayOfWeek} {
			fields[i] = cronFields()[i].withoutStars(fields[i])
		}
	}
	return strings.Join(fields, " ")
}

// kubernetesField normalizes ?, steps of 1, steps longer than the field, and empty list items.
func kubernetesField(text string, f cronField) string {
	items := strings.FieldsFunc(strings.ReplaceAll(text, "?", "*"), func(r rune) bool { return r == ',' })
	for i, item := range items {
		base, step, _ := strings.Cut(item, "/")
		first, _, _ := strings.Cut(base, "-")
		if n := numberOr(step, 0); n == 1 && first == "*" {
			items[i] = "*"
		} else if n > f.high {
			items[i] = strings.Replace(first, "*", strconv.Itoa(f.low), 1)
		}
	}
	if slices.Contains(items, "*") {
		return "*"
	}
	return strings.Join(items, ",")
}
