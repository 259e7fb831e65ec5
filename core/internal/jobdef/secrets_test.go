package jobdef

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/content"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// TestOldPayloadsKeepTheirMeaning reads old payloads with each decoder. A copy or an edit of the record
// must keep the payload as version 0.6.0 knows it, whereas a new job needs a feature which that version lacks.
func TestOldPayloadsKeepTheirMeaning(t *testing.T) {
	const secrets = `"secrets":{"t":"env:T"}`
	var decoder Decoder
	for _, c := range [][2]string{
		{`{"body":"${t}",` + secrets + `}`, `{"body":"${t}",` + secrets + `,"secrets_in":["body"]}`},
		{`{"body":"a${t}",` + secrets + `}`, `{"body":"a${t}",` + secrets + `,"secrets_in":["body"]}`},
		{`{"url":"${t}",` + secrets + `}`, `{"url":"${t}",` + secrets + `}`},
		{`{"url":"${t}","literal_body":"${t}",` + secrets + `}`, `{"url":"${t}","body":"${t}",` + secrets + `,"secrets_in":["url"]}`},
	} {
		isOld := c[0] != c[1]
		old := NewSpec(Job{ID: "http~a", Handler: "http", Schedule: jobtype.Schedule(schedule.At(time.Unix(9, 0))), Payload: PayloadOf(content.RawJSON([]byte(c[0])))}, 1)
		old.Expires = true
		if err := old.Validate(); errors.Is(err, errs.ErrInvalid) != isOld {
			t.Errorf("%s as input: %v", c[0], err)
		}
		stored, err := EncodeSpec(old)
		if err != nil {
			t.Fatal(err)
		}
		forms := [][]byte{stored}
		if compact, ok := CompactOf(stored); ok != (len(old.Needs) == 0) {
			t.Errorf("%s has a compact form: %v", c[0], ok)
		} else if ok {
			forms = append(forms, compact)
		}
		for _, form := range forms {
			spec, err := decoder.Decode(&storetype.Record{Key: keyspace.JobPrefix + old.ID, Spec: form})
			if err != nil || string(spec.content().Data) != c[1] || spec.Validate() != nil {
				t.Fatalf("%s was read as %s, %v", c[0], spec.content().Data, err)
			}
			if copied, _ := EncodeSpec(spec); !bytes.Equal(copied, stored) {
				t.Errorf("%s was copied as %s", stored, copied)
			}
			if added := NewSpec(spec.Job, 2); slices.Equal(added.Needs, []string{"http-secrets-in"}) != isOld {
				t.Errorf("%s needs %q in a new job", c[0], added.Needs)
			}
			checkEdits(t, spec, old)
		}
	}
}

// checkEdits edits spec, which was decoded from the stored form of old.
func checkEdits(t *testing.T, spec, old *Spec) {
	t.Helper()
	job := spec.Job
	job.Payload = PayloadOf(content.RawJSON(spec.content().Data)) // as from an export
	if !spec.Defines(&job) || !slices.Equal(spec.Features(), old.Needs) {
		t.Errorf("%s needs %q, or an import would change it", old.content().Data, spec.Features())
	}

	job.Retry.Jitter = noRetryJitter
	edited := spec.Revise(job, 2).AsStored()
	if !bytes.Equal(edited.content().Data, old.content().Data) || !slices.Equal(edited.Needs, slices.Concat(old.Needs, []string{"no-retry-jitter"})) {
		t.Errorf("%s became %s and needs %q", old.content().Data, edited.content().Data, edited.Needs)
	}

	otherHandler, otherPayload := spec.Job, spec.Job
	otherHandler.Handler = "own"
	otherPayload.Payload = PayloadOf(content.RawJSON([]byte(`{"url":"http://a"}`)))
	for _, job := range []Job{otherHandler, otherPayload} {
		if edited := spec.Revise(job, 2).AsStored(); !bytes.Equal(edited.content().Data, job.content().Data) || edited.Needs != nil {
			t.Errorf("%s was stored as %s and needs %q", job.content().Data, edited.content().Data, edited.Needs)
		}
	}
}
