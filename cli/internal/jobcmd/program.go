package jobcmd

import (
	"cmp"
	"encoding/json/v2"

	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
)

// setProgram makes job run argv. A job that already runs a program keeps its directory, variables,
// input and secrets.
func setProgram(job *core.Job, argv []string) error {
	var p handlers.ExecPayload
	if cmp.Or(job.Handler, job.ID) == handlers.NameExec && !job.Payload.IsZero() {
		if json.Unmarshal(job.Payload.Bytes(), &p, json.RejectUnknownMembers(true)) != nil {
			return cmdutil.Usagef("the stored payload is invalid, so its other fields cannot be kept; replace all of it with --payload")
		}
	}
	p.Argv = argv
	p.Shell = false
	job.Handler = handlers.NameExec
	job.Payload = core.JSON(p)
	return nil
}
