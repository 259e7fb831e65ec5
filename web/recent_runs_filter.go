package web

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// A runFilter selects recent runs. Its texts are in lower case.
type runFilter struct {
	job    string // part of the job ID
	kinds  []core.OutcomeKind
	manual bool
	words  []string // each must occur in searchedText
}

// maxSearchWords bounds the work of matching one run.
const maxSearchWords = 20

func (q *request) runFilter() (*runFilter, error) {
	f := &runFilter{job: strings.ToLower(q.query.Get("job")), words: strings.Fields(strings.ToLower(q.query.Get("q")))}
	var badKind, badManual, badText error
	f.kinds, badKind = q.outcomeKinds()
	manual := cmp.Or(q.query.Get("manual"), "false")
	if f.manual, badManual = strconv.ParseBool(manual); badManual != nil {
		badManual = &core.FieldError{Field: "manual", Problem: strconv.Quote(manual) + " is not a Boolean value", Remedy: "use true, or omit the parameter"}
	}
	if len(f.words) > maxSearchWords {
		badText = &core.FieldError{Field: "q", Problem: fmt.Sprintf("the text has %d words", len(f.words)), Remedy: fmt.Sprintf("use at most %d", maxSearchWords)}
	}
	return f, errors.Join(badKind, badManual, badText)
}

// searchedText returns everything about a run that the parameter "q" can match.
func searchedText(o *core.Outcome) []string {
	texts := []string{o.Job, o.Pod, o.Reason, explain.Printable(o.Error), o.Output}
	for name, value := range o.Params.Map() {
		texts = append(texts, name+"="+value)
	}
	return texts
}

func (f *runFilter) matchesJob(id string) bool { return strings.Contains(strings.ToLower(id), f.job) }

func (f *runFilter) matchesKind(kind core.OutcomeKind) bool {
	return len(f.kinds) == 0 || slices.Contains(f.kinds, kind)
}

// mayMatch is like matches for an outcome whose details have not been read.
func (f *runFilter) mayMatch(o *core.Outcome) bool {
	return f.matchesKind(o.Kind) && (!f.manual || explain.IsManual(o.Fire))
}

// matches reports whether a run matches all fields except the job.
func (f *runFilter) matches(o *core.Outcome) bool {
	if !f.matchesKind(o.Kind) || f.manual && !isManual(o) {
		return false
	}
	if len(f.words) == 0 {
		return true
	}
	text := strings.ToLower(strings.Join(searchedText(o), "\n"))
	return !slices.ContainsFunc(f.words, func(word string) bool { return !strings.Contains(text, word) })
}
