package jobdef

import (
	"slices"
	"testing"

	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/testutil/fieldtest"
)

func TestFieldsNeedTheirFeatures(t *testing.T) {
	for _, field := range jobfield.All(jobfield.Jobs | jobfield.Tasks) {
		job := fieldtest.Decode[Job](t, field)
		var got, want []string
		for _, f := range features {
			if f.usedBy(&job) {
				got = append(got, f.name)
			}
		}
		if field.Needs != jobfield.Nothing {
			want = []string{field.Needs}
		}
		if !slices.Equal(got, want) {
			t.Errorf("a job with %s needs %q, want %q", field.Name, got, want)
		}
	}
	if got := (&Job{Params: []jobtype.Param{}}).Features(); got != nil {
		t.Errorf("an empty list needs %q", got)
	}
}
