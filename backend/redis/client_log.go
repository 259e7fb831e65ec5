package redis

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"

	goredis "github.com/redis/go-redis/v9"
)

// clientLog forwards the log output of go-redis to slog. go-redis uses a clientLog only after the
// program has called [Quiet].
type clientLog struct {
	to atomic.Pointer[slog.Logger] // logger of the most recently opened store
}

//nolint:gochecknoglobals // the go-redis logger is global
var globalClientLog clientLog

// Printf logs a go-redis message at debug level. Important problems are also returned as errors, so
// the messages are only needed for debugging.
func (l *clientLog) Printf(ctx context.Context, format string, v ...any) {
	if to := l.to.Load(); to.Enabled(ctx, slog.LevelDebug) {
		to.DebugContext(ctx, "redis client", slog.String("line", fmt.Sprintf(format, v...)))
	}
}

// Quiet replaces the logger of the go-redis library, which writes to standard error by default.
// go-redis messages are discarded until a store is opened. After that, they go to the logger of the
// most recently opened store at debug level.
//
// go-redis has one logger for the whole process, so call Quiet only from a main function, before
// any Redis client is in use. Opening a store does not change the go-redis logger.
func Quiet() {
	globalClientLog.to.Store(slog.New(slog.DiscardHandler))
	goredis.SetLogger(&globalClientLog)
}
