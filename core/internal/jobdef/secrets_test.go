package jobdef

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/storetype"
)

// TestOldPayloadsKeepTheirMeaning reads old payloads with each decoder. A copy of the record must stay
// as older pods know it, whereas an edit must hide the job from them.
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
		old := NewSpec(Job{ID: "http~a", Handler: "http", Schedule: schedule.At(time.Unix(9, 0)), Payload: RawJSON([]byte(c[0]))}, 1)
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
			if err != nil || string(spec.Payload.data) != c[1] || spec.Validate() != nil {
				t.Fatalf("%s was read as %s, %v", c[0], spec.Payload.data, err)
			}
			if copied, _ := EncodeSpec(spec); !bytes.Equal(copied, stored) {
				t.Errorf("%s was copied as %s", stored, copied)
			}
			if edited := NewSpec(spec.Job, 2); slices.Equal(edited.Needs, []string{"http-secrets-in"}) != isOld {
				t.Errorf("%s needs %q after an edit", c[0], edited.Needs)
			}
		}
	}
}
