package web

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/fastjson"
	"github.com/belfry-io/belfry/internal/joblinks"
	"github.com/belfry-io/belfry/jobfile"
)

// A definitionResponse is the result of creating, replacing or patching a job.
type definitionResponse struct {
	ID      string   `json:"id"`
	ETag    string   `json:"etag"`
	Created bool     `json:"created,omitempty"`
	Changed []string `json:"changed,omitempty"` // fields that a PATCH changed
	Ignored string   `json:"ignored,omitempty"` // why the definition was not stored

	Warnings []string `json:"warnings,omitempty"` // joins and downstream jobs that cannot work with this definition

	old, stored *core.Job // old is nil if the job is new
}

// describe records the result of storing j in place of old, which is nil if the job does not exist.
func (a *definitionResponse) describe(old, j *core.Job) (err error) {
	stored := *j
	switch a.Ignored = ""; {
	case old == nil:
	case j.Revision == 0:
		stored.Revision = old.Revision
	case j.Revision < old.Revision:
		stored, a.Changed = *old, nil
		a.Ignored = fmt.Sprintf("revision %d is lower than the stored revision %d", j.Revision, old.Revision)
	}
	a.stored = &stored
	if old != nil {
		a.old = new(*old) // an edit overwrites *old
	}
	a.ETag, err = etag(&stored)
	return err
}

func (a *definitionResponse) tag() string { return a.ETag }

func (a *definitionResponse) location() (int, string) {
	if a.Created {
		return http.StatusCreated, "./" + inPath(a.ID)
	}
	return http.StatusOK, ""
}

// definition parses a job using the job file parser, so that every error names its field.
func definition(data []byte) (*core.Job, error) {
	file, err := jobfile.Read("body.json", bytes.NewReader(wrapDeepPayload(data)))
	switch {
	case err != nil:
		return nil, err
	case len(file.Jobs) != 1:
		return nil, &core.FieldError{Field: "body", Problem: fmt.Sprintf("the request contains %d jobs", len(file.Jobs)), Remedy: "send exactly one job"}
	case len(file.Progress)+len(file.Calendars) > 0:
		return nil, &core.FieldError{Field: "body", Problem: `a job definition cannot contain "progress" or "calendars"`, Remedy: `remove those fields, or use "belfry job import"`}
	case len(file.Paused) > 0:
		return nil, &core.FieldError{Field: "paused", Problem: "this field is not part of a job definition", Remedy: `to pause the job, send "PUT /api/v1/jobs/{id}/pause"`}
	}
	return &file.Jobs[0], nil
}

// wrapDeepPayload encodes the payload in a job definition as base64 if it is deeply nested. A stored
// payload may have more levels than the job file parser accepts.
func wrapDeepPayload(data []byte) []byte {
	const deep = 400 // below the parser's limit
	var job struct {
		Payload json.RawMessage `json:"payload"`
	}
	var compact bytes.Buffer
	if fastjson.Depth(data) <= deep || json.Unmarshal(data, &job) != nil || json.Compact(&compact, job.Payload) != nil || fastjson.Depth(job.Payload) < deep {
		return data
	}
	wrapped, _ := json.Marshal(map[string][]byte{"$base64": compact.Bytes()}) //nolint:errchkjson // bytes always encode
	return bytes.Replace(data, job.Payload, wrapped, 1)
}

// put creates a job or replaces its definition. With "If-None-Match: *" it only creates. With
// If-Match it only replaces the definition that has the given ETag.
func (q *request) put() (any, error) {
	data, err := q.body()
	if err != nil {
		return nil, err
	}
	fields := map[string]json.RawMessage{}
	if err := json.Unmarshal(data, &fields); err != nil {
		return nil, &core.FieldError{Field: "body", Problem: "the request body is not a JSON object"}
	}
	if _, ok := fields["id"]; !ok {
		fields["id"], _ = json.Marshal(q.id()) //nolint:errchkjson // a string always encodes
		data, _ = json.Marshal(fields)         //nolint:errchkjson // the fields were just decoded from JSON
	}
	j, err := definition(data)
	if err != nil {
		return nil, err
	}
	if err := q.api.check(j); err != nil {
		return nil, err
	}
	if j.ID != q.id() {
		return nil, &core.FieldError{
			Field: "id", Problem: fmt.Sprintf("the request body has the ID %q, but the URL path has %q", j.ID, q.id()),
			Remedy: "remove the field from the body",
		}
	}
	a := &definitionResponse{ID: j.ID}
	if err := a.describe(nil, j); err != nil {
		return nil, err
	}
	if err := q.store(j, a); err != nil {
		return nil, err
	}
	return q.withWarnings(a), nil
}

// withWarnings adds the warnings about the links of the stored definition to a.
func (q *request) withWarnings(a *definitionResponse) *definitionResponse {
	a.Warnings = joblinks.NewChecker(q.api.s).CheckJoinsOf(q.Context(), a.old, a.stored).Warnings()
	return a
}

// store stores a definition under the request's conditions, and records the result in a.
func (q *request) store(j *core.Job, a *definitionResponse) error {
	s := q.api.s
	match := q.Header.Get("If-Match")
	if q.Header.Get("If-None-Match") == "*" {
		a.Created = true
		return s.Create(q.Context(), *j)
	}
	if match != "" {
		return s.Edit(q.Context(), j.ID, func(old *core.Job) error {
			if err := errors.Join(unchanged(match, old), a.describe(old, j)); err != nil {
				return err
			}
			*old = *j
			return nil
		})
	}
	return q.replace(j, a)
}

// replace stores a definition without a condition, and records the result in a.
func (q *request) replace(j *core.Job, a *definitionResponse) error {
	s := q.api.s
	old, err := s.Job(q.Context(), j.ID)
	if a.Created = errors.Is(err, core.ErrNotFound); err == nil && old.Problem == "" {
		if err := a.describe(&old.Job, j); err != nil {
			return err
		}
	}
	if err := s.Put(q.Context(), *j); err != nil || !a.Created {
		return err
	}
	if _, err := s.Job(q.Context(), j.ID); errors.Is(err, core.ErrNotFound) {
		a.Created, a.Ignored = false, "the one-off time is older than the job's retention, so the job is treated as done"
	}
	return nil
}

// unchanged returns errChanged if the ETag of a job or a calendar differs from the If-Match value.
func unchanged(match string, stored any) error {
	if match == "" || match == "*" {
		return nil
	}
	now, err := etag(stored)
	if err == nil && now != match {
		return errChanged
	}
	return err
}

// patch applies a JSON merge patch (RFC 7396) to a job's definition.
func (q *request) patch() (any, error) {
	data, err := q.body()
	if err != nil {
		return nil, err
	}
	a := &definitionResponse{ID: q.id()}
	err = q.api.s.Edit(q.Context(), q.id(), func(j *core.Job) error {
		if err := unchanged(q.Header.Get("If-Match"), j); err != nil {
			return err
		}
		now, err := patched(j, data)
		if err != nil {
			return err
		}
		diff, err := jobfile.Diff([]core.Job{*j}, []core.Job{*now})
		if err != nil {
			return err
		}
		a.Changed = diff[0].Fields
		if err := q.api.checkPatch(now, a.Changed); err != nil {
			return err
		}
		err = a.describe(j, now)
		*j = *now
		return err
	})
	if err != nil {
		return nil, err
	}
	return q.withWarnings(a), nil
}

// patched returns a copy of j with a patch applied. The stored payload bypasses the job file parser,
// which rejects some valid payloads, such as those with duplicate keys.
func patched(j *core.Job, patch []byte) (*core.Job, error) {
	bare := *j
	bare.Payload = core.Payload{}
	old, err := json.Marshal(bare)
	if err != nil {
		return nil, fmt.Errorf("job %s: %w", j.ID, err)
	}
	merged, err := merge(old, patch)
	if err != nil {
		return nil, err
	}
	now, err := definition(merged)
	if err != nil {
		return nil, err
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(patch, &fields) == nil && fields["payload"] == nil {
		now.Payload = j.Payload
	}
	return now, nil
}

// merge applies a JSON merge patch. Numbers keep their exact text. The payload is replaced as a
// whole, because it is opaque handler data and may contain nulls.
func merge(old, change []byte) ([]byte, error) {
	var target, patch map[string]json.RawMessage
	if err := errors.Join(json.Unmarshal(old, &target), json.Unmarshal(change, &patch)); err != nil {
		return nil, &core.FieldError{Field: "body", Problem: err.Error()}
	}
	for k, v := range patch {
		switch {
		case string(v) == "null":
			delete(target, k)
		case k != "payload" && v[0] == '{' && len(target[k]) > 0 && target[k][0] == '{':
			inner, err := merge(target[k], v)
			if err != nil {
				return nil, err
			}
			target[k] = inner
		default:
			target[k] = v
		}
	}
	return json.Marshal(target)
}

// remove deletes a job. With If-Match, it does so only if the definition has the given ETag.
func (q *request) remove() (any, error) {
	if match := q.Header.Get("If-Match"); match != "" {
		j, err := q.api.s.Job(q.Context(), q.id())
		if err != nil {
			return nil, err
		}
		if j.Problem == "" {
			if err := unchanged(match, &j.Job); err != nil {
				return nil, err
			}
		}
	}
	return nil, q.api.s.Delete(q.Context(), q.id())
}
