package execlog

import (
	"log/slog"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/evidence"
)

// EventRecorder returns an event listener that logs each event and adds two kinds of entries to the
// execution log. Session entries distinguish an idle pod from an absent one. Outcome entries
// account for fire times that did not end in success.
func EventRecorder(w *evidence.Writer, log *slog.Logger) func(core.Event) {
	session := ""
	return func(ev core.Event) {
		ev.Log(log)
		var err error
		switch {
		case ev.ByRequest: // the log describes only the work of the pod's sessions
		case ev.Kind == core.EventSession && ev.Err == nil && session != ev.Session:
			session = ev.Session
			err = w.Announce(ev.Pod, session)
		case (ev.Kind == core.EventEnded || ev.Kind == core.EventSkipped) && ev.Outcome.Kind != core.Succeeded:
			o := &ev.Outcome
			err = w.Account(ev.Pod, session, evidence.Account{
				Job: o.Job, Fire: o.Fire, Through: o.Through, Outcome: o.Kind.String(), Reason: o.Reason,
			})
		}
		if err != nil {
			log.Warn("cannot write a pod event to the execution log", slog.String("pod", ev.Pod), slog.Any("error", err))
		}
	}
}
