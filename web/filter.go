package web

import (
	"cmp"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

// A filter is a parsed job search, such as "backup is:failing queue:media handler:http
// label:team=sales". A word without a known prefix matches a substring of the job's ID or description.
type filter struct {
	parts, queues, handlers, states []string
	labels                          [][2]string // name and value; the value "*" matches any value
	word                            string      // the first of parts, in its original case
}

func parseFilter(text string) (*filter, error) {
	f := &filter{}
	for word := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(word, ":")
		switch key {
		case "is":
			if !slices.Contains(health.JobStates(), value) {
				return nil, &core.FieldError{
					Field: "q", Problem: `the filter "is:` + value + `" does not name a job state`,
					Remedy: "use one of " + strings.Join(health.JobStates(), ", "),
				}
			}
			f.states = append(f.states, value)
		case "queue":
			f.queues = append(f.queues, value)
		case "handler":
			f.handlers = append(f.handlers, value)
		case "label":
			name, want, given := strings.Cut(value, "=")
			if !given {
				want = "*"
			}
			f.labels = append(f.labels, [2]string{name, want})
		default:
			f.parts, f.word = append(f.parts, strings.ToLower(word)), cmp.Or(f.word, word)
		}
	}
	return f, nil
}

// matches reports whether j matches every part of the filter except the state.
func (f *filter) matches(j *core.JobStatus) bool {
	id, description := strings.ToLower(j.ID), strings.ToLower(j.Description)
	for _, p := range f.parts {
		if !strings.Contains(id, p) && !strings.Contains(description, p) {
			return false
		}
	}
	for _, l := range f.labels {
		if value, ok := j.Labels[l[0]]; !ok || l[1] != "*" && l[1] != value {
			return false
		}
	}
	return anyOf(f.queues, cmp.Or(j.Queue, core.DefaultQueue)) && anyOf(f.handlers, cmp.Or(j.Handler, j.ID))
}

func (f *filter) hasState(state string) bool { return anyOf(f.states, state) }

func anyOf(list []string, value string) bool { return len(list) == 0 || slices.Contains(list, value) }
