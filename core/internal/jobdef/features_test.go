package jobdef

import (
	"bytes"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/content"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

func TestFeatureTable(t *testing.T) {
	valid, seen := regexp.MustCompile(`^[a-z-]+$`), map[string]bool{}
	for _, f := range features {
		if !valid.MatchString(f.name) || seen[f.name] {
			t.Errorf("the name %q is invalid or repeated", f.name)
		}
		seen[f.name] = true
	}
}

func TestFeaturesInPayloads(t *testing.T) {
	for _, c := range []struct{ handler, payload, want string }{
		{"http", `{"literal_body":"x"}`, "literal-body"},
		{"http", `{ "Literal_Body" : 1 }`, "literal-body"},
		{"exec", `{"literal\u005fstdin":"x"}`, "literal-stdin"},
		{"http", `{"body":{"literal_body":1}}`, ""},
		{"http", `literal_body\`, ""},
		{"mine", `{"literal_body":"x"}`, ""},
	} {
		job := Job{Handler: c.handler, Payload: PayloadOf(content.Bytes([]byte(c.payload)))}
		if got := strings.Join(job.Features(), " "); got != c.want {
			t.Errorf("%s %s needs %q, want %q", c.handler, c.payload, got, c.want)
		}
	}
}

// TestListedFeatures checks each stored form of a definition with a list, both as this version
// reads it and with a feature that this version lacks.
func TestListedFeatures(t *testing.T) {
	off, err := schedule.ParseExcludedDates([]string{"2026-12-25"})
	if err != nil {
		t.Fatal(err)
	}
	hourly, once := schedule.Every(time.Hour), schedule.At(time.Unix(9, 0))
	for _, job := range []Job{
		{ID: "http", Schedule: jobtype.Schedule(schedule.Manual())},
		{ID: "calendar", Handler: "http", Schedule: jobtype.Schedule(hourly.Excluding(off))},
		{ID: "union", Handler: "http", Schedule: jobtype.Schedule(schedule.Union(hourly, schedule.Cron("5 9 * * *", "UTC")).Excluding(off))},
		{ID: "http~plain", Handler: "http", Schedule: jobtype.Schedule(once)},
		{ID: "http~ordered", Handler: "http", Schedule: jobtype.Schedule(once), Group: "g", Ordered: true},
	} {
		job.Payload = PayloadOf(content.RawJSON([]byte(`{"secrets_in":[]}`)))
		stored, err := EncodeSpec(NewSpec(job, 1))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := DecodeSpec(stored); err != nil || !got.Defines(&job) || got.QualifiedHandler() != "http [needs http-secrets-in]" {
			t.Errorf("%s: decoded %+v, %v", stored, got, err)
		}

		future := bytes.ReplaceAll(stored, []byte("http-secrets-in"), []byte("moon-phase"))
		extended := bytes.Replace(future, []byte(`{"rev"`), []byte(`{"moon":1,"rev"`), 1)
		retyped := bytes.Replace(future, []byte(`{"rev"`), []byte(`{"overlap":"lunar","rev"`), 1)
		for _, b := range [][]byte{future, extended, retyped} {
			if _, err := DecodeSpec(b); !errors.Is(err, errs.ErrFormat) || !strings.Contains(err.Error(), "lacks the feature moon-phase") {
				t.Errorf("%s: %v", b, err)
			}
		}
		if !RepeatsUnsupported(future, &job) || RepeatsUnsupported(extended, &job) || RepeatsUnsupported(stored, &job) {
			t.Errorf("%s: a repeated definition is not told from a different one", future)
		}
		job.Handler = SalvageSpec(&storetype.Record{Spec: future}, 1).Handler
		if job.Validate() == nil {
			t.Errorf("%s: an export of the salvaged job could be imported", future)
		}
	}
}
