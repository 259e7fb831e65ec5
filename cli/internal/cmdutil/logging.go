package cmdutil

import (
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/belfry-io/belfry/internal/base/shutdown"
)

// NewLogger returns a logger for the values of --log-level and --log-format. Call
// [Env.UseNonBlockingLog] first.
func (env *Env) NewLogger(level, format string) (*slog.Logger, error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return nil, Usagef("--log-level: unknown level %q; use debug, info, warn or error", level)
	}
	options := &slog.HandlerOptions{Level: l}
	switch format {
	case "text":
		return env.reportDroppedLines(slog.New(slog.NewTextHandler(env.Stderr, options))), nil
	case "json":
		return env.reportDroppedLines(slog.New(slog.NewJSONHandler(env.Stderr, options))), nil
	}
	return nil, Usagef("--log-format: unknown format %q; use text or json", format)
}

// UseNonBlockingLog wraps Stderr so that a stalled or closed log reader cannot block or terminate
// the process.
func (env *Env) UseNonBlockingLog() {
	env.log = newLogWriter(env.Stderr)
	env.Stderr = env.log
	if env.log.to == os.Stderr {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // without this, a write to a closed pipe terminates the process
	}
}

// FlushLogBy sets the time at which Close stops waiting for a stalled reader of the non-blocking log.
func (env *Env) FlushLogBy(deadline shutdown.Deadline) { env.log.flushBy = &deadline }

// reportDroppedLines arranges for log to record a warning after lines were dropped.
func (env *Env) reportDroppedLines(log *slog.Logger) *slog.Logger {
	env.log.mu.Lock()
	defer env.log.mu.Unlock()
	env.log.onDropped = func(dropped int) {
		log.Warn("log lines were dropped because the log was not being read", slog.Int("lines", dropped))
	}
	return log
}
