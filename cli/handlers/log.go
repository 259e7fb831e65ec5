package handlers

import (
	"cmp"
	"context"
	"log/slog"

	"github.com/belfry-io/belfry/core"
)

// LogPayload is the payload of the log handler. It may be empty.
type LogPayload struct {
	Message string     `json:"message,omitempty"` // default "fired"
	Level   slog.Level `json:"level,omitempty"`   // DEBUG, INFO (default), WARN or ERROR
}

// Log is the handler that writes the payload's message to the pod's log and to the run's output.
func Log(ctx context.Context, run core.Run) error {
	var p LogPayload
	if err := decode(run, &p); err != nil {
		return err
	}
	p.Message = cmp.Or(p.Message, "fired")
	if err := p.bind(&run); err != nil {
		return err
	}
	run.Logger().Log(ctx, p.Level, p.Message) //nolint:sloglint // the message comes from the job
	_, err := run.Output().Write([]byte(p.Message + "\n"))
	return err
}
