package jobsync

import (
	"fmt"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
)

func TestValidateJobsLimitsItsList(t *testing.T) {
	var jobs []core.Job
	for i := range maxRejections + 1 {
		jobs = append(jobs, core.Job{ID: fmt.Sprint("job", i), Handler: "log", Payload: core.JSON(map[string]int{"typo": 1})})
	}
	text := fmt.Sprint(validateJobs(jobs))
	if strings.Count(text, "payload.typo") != maxRejections || !strings.Contains(text, "21 rejected jobs") {
		t.Errorf("the error is %s", text)
	}
}
