package core

import (
	"encoding/json"
	"errors"
	"fmt"
)

// maxError is the maximum number of bytes of a handler's error, and of a reason, that are stored
// with an outcome.
const maxError = 1 << 10

// outcomeJSON is the stored form of an outcome in a record's history. It uses the field names of
// [Outcome], and stores times as text with microsecond precision. An outcome must always be
// writable, so no field has a type whose encoding can fail.
type outcomeJSON struct {
	Job       string `json:"job"`
	Fire      string `json:"fire"`
	Through   string `json:"through,omitempty"`
	Count     int    `json:"count"`
	Kind      string `json:"kind"`
	Nominal   string `json:"nominal,omitempty"`
	Attempt   int    `json:"attempt,omitempty"`
	Token     uint64 `json:"token,omitempty"`
	Cause     string `json:"cause"`
	Pod       string `json:"pod,omitempty"`
	Session   string `json:"session,omitempty"`
	Started   string `json:"started,omitempty"`
	Ended     string `json:"ended,omitempty"`
	Reason    string `json:"reason,omitempty"`
	Error     string `json:"error,omitempty"`
	Output    string `json:"output,omitempty"`
	Wrote     int64  `json:"wrote,omitempty"`
	Truncated bool   `json:"cut,omitempty"` // set in the brief form of an outcome; see historyOf

	Attempts []attemptJSON `json:"attempts,omitempty"`
}

// encodeOutcome returns the stored form of o, which is at most MaxEntry bytes long. It keeps the
// first 1 KiB of the reason and of the error, and the last 16 KiB of the output. If the result is
// still too long, it shortens the output further and then drops the oldest attempts. Invalid UTF-8
// is replaced by U+FFFD.
func encodeOutcome(o *Outcome) []byte {
	e := outcomeToJSON(o)
	b := marshalPlain(&e)
	for len(b) > MaxEntry && (e.Output != "" || len(e.Attempts) > 0) {
		if e.Output == "" {
			e.Attempts = e.Attempts[1:]
		}
		e.Output = lastBytes(e.Output, len(e.Output)/2)
		b = marshalPlain(&e)
	}
	return b
}

// encodeBrief encodes an outcome that Outcome.brief has shortened, and marks it as truncated.
func encodeBrief(o *Outcome) []byte {
	e := outcomeToJSON(o)
	e.Truncated = true
	return marshalPlain(&e)
}

func outcomeToJSON(o *Outcome) outcomeJSON {
	return outcomeJSON{
		Job: o.Job, Fire: instantText(o.Fire), Through: instantText(o.Through), Count: o.Count, Kind: o.Kind.String(),
		Nominal: instantText(o.Nominal), Attempt: o.Attempt, Token: o.Token, Cause: o.Cause.String(),
		Pod: o.Pod, Session: o.Session, Started: instantText(o.Started), Ended: instantText(o.Ended),
		Reason: firstBytes(o.Reason, maxError), Error: firstBytes(o.Error, maxError),
		Output: lastBytes(o.Output, maxOutput), Wrote: o.Wrote, Attempts: attemptsToJSON(o.Attempts.All()),
	}
}

// decodeOutcome decodes the result of encodeOutcome or encodeBrief. It ignores unknown fields.
func decodeOutcome(b []byte) (Outcome, error) {
	o, _, err := decodeBrief(b)
	return o, err
}

// decodeBrief is like decodeOutcome, but also reports whether the stored outcome is marked as
// truncated.
func decodeBrief(b []byte) (o Outcome, truncated bool, err error) {
	var e outcomeJSON
	if err := json.Unmarshal(b, &e); err != nil {
		return Outcome{}, false, fmt.Errorf("cannot decode a run's outcome: %w", err)
	}
	var kind OutcomeKind
	var cause Cause
	var at instantReader
	o = Outcome{
		Trigger: Trigger{Job: e.Job, Fire: at.read("fire", e.Fire)},
		Through: at.read("through", e.Through), Count: e.Count,
		Nominal: at.read("nominal", e.Nominal), Attempt: e.Attempt, Token: e.Token,
		Pod: e.Pod, Session: e.Session, Started: at.read("started", e.Started), Ended: at.read("ended", e.Ended),
		Reason: e.Reason, Error: e.Error, Output: e.Output, Wrote: e.Wrote,
	}
	attempts, err := attemptsFromJSON(e.Attempts)
	if err := errors.Join(err, at.err, kind.UnmarshalText([]byte(e.Kind)), cause.UnmarshalText([]byte(e.Cause))); err != nil {
		return Outcome{}, false, fmt.Errorf("cannot decode an outcome of job %q: %w", e.Job, err)
	}
	o.Kind, o.Cause, o.Attempts = kind, cause, attemptList(attempts)
	return o, e.Truncated, nil
}

// attemptJSON is the stored form of an [Attempt] in a record's history.
type attemptJSON struct {
	Number  int    `json:"number"`
	Kind    string `json:"kind"`
	Pod     string `json:"pod,omitempty"`
	Session string `json:"session,omitempty"`
	Started string `json:"started,omitempty"`
	Ended   string `json:"ended,omitempty"`
	Error   string `json:"error,omitempty"`
	Output  string `json:"output,omitempty"`
	Retry   string `json:"retry,omitempty"`
}

func attemptsToJSON(list []Attempt) []attemptJSON {
	var out []attemptJSON
	for _, a := range list {
		out = append(out, attemptJSON{
			Number: a.Number, Kind: a.Kind.String(), Pod: a.Pod, Session: a.Session, Started: instantText(a.Started),
			Ended: instantText(a.Ended), Error: a.Error, Output: a.Output, Retry: instantText(a.Retry),
		})
	}
	return out
}

func attemptsFromJSON(list []attemptJSON) ([]Attempt, error) {
	var out []Attempt
	var at instantReader
	var err error
	for _, t := range list {
		a := Attempt{
			Number: t.Number, Pod: t.Pod, Session: t.Session, Started: at.read("started", t.Started), Ended: at.read("ended", t.Ended),
			Error: t.Error, Output: t.Output, Retry: at.read("retry", t.Retry),
		}
		err = errors.Join(err, a.Kind.UnmarshalText([]byte(t.Kind)))
		a.Snoozed = a.Kind == snoozed
		out = append(out, a)
	}
	return out, errors.Join(err, at.err)
}

const maxOutput = 16 << 10 // bytes of handler output stored with the outcome
