package podcmd

import (
	"net/http"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/evidence"
)

// chooseHandlers returns the handlers in list, or all handlers if list is empty. The record handler
// is available only if dir is set.
func chooseHandlers(list, dir string) ([]string, error) {
	known := []string{handlers.NameExec, handlers.NameHTTP, handlers.NameLog, handlers.NameRecord}
	chosen := cmdutil.ParseList(list)
	if len(chosen) == 0 {
		if dir == "" {
			known = known[:len(known)-1]
		}
		return known, nil
	}
	for _, name := range chosen {
		if !slices.Contains(known, name) {
			return nil, cmdutil.Usagef("--handlers: unknown handler %q; the handlers are %s", name, strings.Join(known, ", "))
		}
		if name == handlers.NameRecord && dir == "" {
			return nil, cmdutil.Usagef("--handlers: the record handler needs a directory for its execution log; add --evidence DIR")
		}
	}
	slices.Sort(chosen)
	return slices.Compact(chosen), nil
}

// registerHandlers registers the selected handlers with s. stopping is closed when the pod begins
// to shut down.
func registerHandlers(env *cmdutil.Env, s *core.Scheduler, plan *podPlan, writer *evidence.Writer, stopping <-chan struct{}) {
	secrets := &handlers.Secrets{Environ: env.Environ, Allow: plan.secrets, Credentials: plan.credentials(env)}
	run := &handlers.Exec{Environ: plan.inherited(env.Environ), Stopping: stopping, Allow: plan.allow, Secrets: secrets}
	request := &handlers.HTTP{Client: &http.Client{}, Version: env.Version, Secrets: secrets}
	byName := map[string]core.Handler{
		handlers.NameExec:   run.Run,
		handlers.NameHTTP:   request.Run,
		handlers.NameLog:    handlers.Log,
		handlers.NameRecord: handlers.Record(writer),
	}
	for _, name := range plan.handlers {
		s.Handle(name, byName[name])
	}
}
