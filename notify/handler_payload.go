package notify

import (
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/base/secretref"
)

// checkHandlerPayload validates the use of secrets in the body of a receiver with a handler. That body
// becomes a job's payload, so a mistake would otherwise show only when an alert is due.
func (r *Receiver) checkHandlerPayload(field string, invalid func(field, problem, remedy string)) {
	if len(r.expanded) > 0 {
		invalid(field, "the values of ${env:...} and ${file:...} would be stored in a job's payload, which viewers can read",
			`pass a secret in the payload's "secrets" field, and write any other value directly`)
		return
	}
	payload, err := r.payload(sample(time.Time{}))
	if err != nil {
		return // the caller reports it
	}
	problem := secretref.Check(r.Handler, payload)
	if text := strings.Join(secretref.References(r.Handler, payload), " "); problem == nil && text != "" {
		// A job's output can mention a secret's name, and that must not get its alert rejected.
		notice := Notice{Job: text, Kind: Failing, Problem: text, Remedy: text, Output: text, Description: text}
		if payload, err = r.payload(messageOf([]Notice{notice}, 0)); err == nil && secretref.Check(r.Handler, payload) != nil {
			invalid(field, "the payload has both secrets and the text of an alert, which could contain a reference such as "+text,
				`list the fields that receive secrets, as in "secrets_in": ["env.KEY"]`)
		}
	}
	if problem != nil {
		invalid(field, problem.Field+": "+problem.Problem, problem.Remedy)
	}
}
