package step

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

// MaxOutput is the maximum number of bytes of handler output that are stored with an outcome.
const MaxOutput = 16 << 10

// maxError is the maximum number of bytes of a handler's error, and of a reason, that are stored
// with an outcome.
const maxError = 1 << 10

// outcomeJSON is the stored form of an outcome in a record's history. It uses the field names of
// [jobtype.Outcome], and stores times as text with microsecond precision. An outcome must always be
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
	Work      string `json:"work,omitempty"` // empty for RegularWork
	Pod       string `json:"pod,omitempty"`
	Session   string `json:"session,omitempty"`
	Started   string `json:"started,omitempty"`
	Ended     string `json:"ended,omitempty"`
	Reason    string `json:"reason,omitempty"`
	Error     string `json:"error,omitempty"`
	Output    string `json:"output,omitempty"`
	Wrote     int64  `json:"wrote,omitempty"`
	Queue     string `json:"queue,omitempty"`
	Group     string `json:"group,omitempty"`
	Truncated bool   `json:"cut,omitempty"` // set in the brief form of an outcome; see HistoryOf

	Params   jobtype.ParamValues `json:"params,omitempty"`
	Attempts []attemptJSON       `json:"attempts,omitempty"`
}

// encodeOutcome returns the stored form of o, which is at most storetype.MaxEntry bytes long. It
// keeps the first 1 KiB of the reason and of the error, and the last 16 KiB of the output. If the
// result is still too long, it shortens the output further and then drops the oldest attempts.
// Invalid UTF-8 is replaced by U+FFFD.
func encodeOutcome(o *StoredOutcome) []byte {
	e := outcomeToJSON(o)
	b := format.MarshalPlain(&e)
	for len(b) > storetype.MaxEntry && e.canShrink() {
		if e.Output == "" {
			e.Attempts = e.Attempts[1:]
		}
		e.Output = textutil.Tail(e.Output, len(e.Output)/2)
		b = format.MarshalPlain(&e)
	}
	return b
}

func (e *outcomeJSON) canShrink() bool { return e.Output != "" || len(e.Attempts) > 0 }

// EncodeBrief encodes an outcome that Outcome.brief has shortened, and marks it as truncated.
func EncodeBrief(o *StoredOutcome) []byte {
	e := outcomeToJSON(o)
	e.Truncated = true
	return format.MarshalPlain(&e)
}

func outcomeToJSON(o *StoredOutcome) outcomeJSON {
	work := ""
	if o.Work != jobtype.RegularWork {
		work = o.Work.String()
	}
	return outcomeJSON{
		Job:      o.Job,
		Fire:     clock.InstantText(o.Fire),
		Through:  clock.InstantText(o.Through),
		Count:    o.Count,
		Kind:     o.Kind.String(),
		Nominal:  clock.InstantText(o.Nominal),
		Attempt:  o.Attempt,
		Token:    o.Token,
		Cause:    o.Cause.String(),
		Work:     work,
		Pod:      o.Pod,
		Session:  o.Session,
		Started:  clock.InstantText(o.Started),
		Ended:    clock.InstantText(o.Ended),
		Reason:   textutil.Head(o.Reason, maxError),
		Error:    textutil.Head(o.Error, maxError),
		Output:   textutil.Tail(o.Output, MaxOutput),
		Wrote:    o.Wrote,
		Queue:    o.Queue,
		Group:    o.Group,
		Params:   o.Params,
		Attempts: attemptsToJSON(o.Attempts.All()),
	}
}

// DecodeOutcome decodes the result of encodeOutcome or EncodeBrief. It ignores unknown fields.
func DecodeOutcome(b []byte) (StoredOutcome, error) {
	o, _, err := DecodeBrief(b)
	return o, err
}

// DecodeBrief is like DecodeOutcome, but also reports whether the stored outcome is marked as
// truncated.
func DecodeBrief(b []byte) (o StoredOutcome, truncated bool, err error) {
	var e outcomeJSON
	if err := json.Unmarshal(b, &e); err != nil {
		return StoredOutcome{}, false, fmt.Errorf("cannot decode a run's outcome: %w", err)
	}
	var at clock.InstantReader
	o = StoredOutcome{
		Job: e.Job, Fire: at.Read("fire", e.Fire),
		Through: at.Read("through", e.Through),
		Count:   e.Count,
		Nominal: at.Read("nominal", e.Nominal),
		Attempt: e.Attempt,
		Token:   e.Token,
		Pod:     e.Pod,
		Session: e.Session,
		Started: at.Read("started", e.Started),
		Ended:   at.Read("ended", e.Ended),
		Reason:  e.Reason,
		Error:   e.Error,
		Output:  e.Output,
		Wrote:   e.Wrote,
		Queue:   e.Queue,
		Group:   e.Group,
		Params:  e.Params,
	}
	attempts, err := attemptsFromJSON(e.Attempts)
	kindErr := o.Kind.UnmarshalText([]byte(e.Kind))
	causeErr := o.Cause.UnmarshalText([]byte(e.Cause))
	workErr := o.Work.UnmarshalText([]byte(cmp.Or(e.Work, jobtype.RegularWork.String())))
	if err := errors.Join(err, at.Err, kindErr, causeErr, workErr); err != nil {
		return StoredOutcome{}, false, fmt.Errorf("cannot decode an outcome of job %q: %w", e.Job, err)
	}
	o.Attempts = jobtype.AttemptsOf(attempts)
	return o, e.Truncated, nil
}

// attemptJSON is the stored form of a [jobtype.Attempt] in a record's history.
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

func attemptsToJSON(list []jobtype.Attempt) []attemptJSON {
	var out []attemptJSON
	for _, a := range list {
		out = append(out, attemptJSON{
			Number:  a.Number,
			Kind:    a.Kind.String(),
			Pod:     a.Pod,
			Session: a.Session,
			Started: clock.InstantText(a.Started),
			Ended:   clock.InstantText(a.Ended),
			Error:   a.Error,
			Output:  a.Output,
			Retry:   clock.InstantText(a.Retry),
		})
	}
	return out
}

func attemptsFromJSON(list []attemptJSON) ([]jobtype.Attempt, error) {
	var out []jobtype.Attempt
	var at clock.InstantReader
	var err error
	for _, t := range list {
		a := jobtype.Attempt{
			Number:  t.Number,
			Pod:     t.Pod,
			Session: t.Session,
			Started: at.Read("started", t.Started),
			Ended:   at.Read("ended", t.Ended),
			Error:   t.Error,
			Output:  t.Output,
			Retry:   at.Read("retry", t.Retry),
		}
		err = errors.Join(err, a.Kind.UnmarshalText([]byte(t.Kind)))
		a.Snoozed = a.Kind == Snoozed
		out = append(out, a)
	}
	return out, errors.Join(err, at.Err)
}
