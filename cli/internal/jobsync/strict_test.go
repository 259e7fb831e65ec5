package jobsync

import (
	"fmt"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/jobfile"
)

func TestCheckPayloadsLimitsItsList(t *testing.T) {
	file := &File{File: &jobfile.File{}}
	for i := range maxListedPayloads + 1 {
		job := core.Job{ID: fmt.Sprint("job", i), Handler: "log", Payload: core.JSON(map[string]int{"typo": 1})}
		file.Jobs = append(file.Jobs, job)
	}
	file.invalid = payloadErrors(file.Jobs)
	text := fmt.Sprint(file.CheckPayloads())
	if strings.Count(text, "payload.typo") != maxListedPayloads || !strings.Contains(text, "21 invalid payloads") {
		t.Errorf("the error is %s", text)
	}
}
