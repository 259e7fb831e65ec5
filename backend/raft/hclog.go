package raft

import (
	"fmt"
	"log/slog"
	"slices"

	"github.com/hashicorp/go-hclog"
)

// hclogger forwards the log of hashicorp/raft to slog at a lower level. This package logs the
// events that matter to operators itself, once and with the member's ID.
type hclogger struct {
	hclog.Logger // supplies the methods that hashicorp/raft never calls

	log *slog.Logger
}

func newHclogger(log *slog.Logger) hclog.Logger { return hclogger{hclog.NewNullLogger(), log} }

// noisyMessages are logged by hashicorp/raft on every attempt to contact an unreachable member,
// after a leadership transfer, or when this member closes its connections. They are lowered to debug
// level, because this package reports an unreachable member and a new leader once.
var noisyMessages = []string{ //nolint:gochecknoglobals // constant
	"failed to heartbeat to", "failed to appendEntries to", "failed to contact", "failed to make requestVote RPC",
	"failed to get conn", "failed to pipeline appendEntries to", "failed to decode incoming command",
	"failed to flush response", "failed to accept connection", "peer has newer term, stopping replication",
}

func (h hclogger) Log(level hclog.Level, msg string, args ...any) {
	to := slog.LevelDebug - 4
	switch level {
	case hclog.Error:
		to = slog.LevelWarn
	case hclog.Warn, hclog.Info:
		to = slog.LevelDebug
	case hclog.NoLevel, hclog.Trace, hclog.Debug, hclog.Off:
	}
	if slices.Contains(noisyMessages, msg) {
		to = slog.LevelDebug
	}
	if !h.log.Enabled(nil, to) { //nolint:staticcheck // there is no context here
		return
	}
	for i := 1; i < len(args); i += 2 {
		if f, ok := args[i].(hclog.Format); ok && len(f) > 0 {
			if pattern, ok := f[0].(string); ok {
				args[i] = fmt.Sprintf(pattern, f[1:]...)
			}
		}
	}
	h.log.Log(nil, to, "raft: "+msg, args...) //nolint:staticcheck,sloglint // there is no context here, and the message is another library's
}

func (h hclogger) Trace(msg string, args ...any) { h.Log(hclog.Trace, msg, args...) }

func (h hclogger) Debug(msg string, args ...any) { h.Log(hclog.Debug, msg, args...) }

func (h hclogger) Info(msg string, args ...any) { h.Log(hclog.Info, msg, args...) }

func (h hclogger) Warn(msg string, args ...any) { h.Log(hclog.Warn, msg, args...) }

func (h hclogger) Error(msg string, args ...any) { h.Log(hclog.Error, msg, args...) }

func (h hclogger) With(args ...any) hclog.Logger { return newHclogger(h.log.With(args...)) }
