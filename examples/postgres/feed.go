package postgres

import (
	"context"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/belfry-io/belfry/core"
)

const (
	backlog   = 1024            // changes buffered per watcher; a slow watcher misses the rest
	feedPing  = 3 * time.Second // idle time after which the connection is pinged
	feedPause = 500 * time.Millisecond
)

// Watch implements [core.Store]. It runs the PostgreSQL LISTEN command on a dedicated connection.
// If the connection drops, Watch misses all changes until it reconnects.
//
// The server has one notification queue for all clients, and unread notifications can fill it.
// Watch therefore keeps reading notifications even while the callback fn is busy.
func (s *Store) Watch(ctx context.Context, fn func(core.Change)) error {
	if s.life.Err() != nil {
		return fmt.Errorf("watch: %w", core.ErrClosed)
	}
	call, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(s.life, cancel)
	changes, done := make(chan core.Change, backlog), make(chan struct{})
	go func() {
		defer close(done)
		s.listen(call, changes)
	}()
	defer func() { stop(); cancel(); <-done }()
	for call.Err() == nil {
		select {
		case <-call.Done():
		case c := <-changes:
			if call.Err() == nil {
				fn(c)
			}
		}
	}
	if s.life.Err() != nil {
		return fmt.Errorf("watch: %w", core.ErrClosed)
	}
	return nil
}

// listen receives notifications until ctx is done, and reconnects after each failure.
func (s *Store) listen(ctx context.Context, changes chan<- core.Change) {
	for ctx.Err() == nil {
		_ = s.hear(ctx, changes) // every error is handled by reconnecting
		select {
		case <-ctx.Done():
		case <-time.After(feedPause):
		}
	}
}

// hear opens one connection and forwards its notifications until the connection fails.
func (s *Store) hear(ctx context.Context, changes chan<- core.Change) error {
	conn, err := pgx.ConnectConfig(ctx, s.pool.Config().ConnConfig)
	if err != nil {
		return err
	}
	defer func() {
		end, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = conn.Close(end)
	}()
	var channel string
	if err := conn.QueryRow(ctx, `SELECT 'belfry_' || md5(current_schema())`).Scan(&channel); err != nil {
		return err
	}
	if _, err := conn.Exec(ctx, "LISTEN "+channel); err != nil {
		return err
	}
	for {
		heard, err := wait(ctx, conn)
		if err != nil {
			return err
		}
		if c, ok := parseChange(heard); ok {
			select {
			case changes <- c:
			default:
			}
		}
	}
}

// wait returns the next notification. If none arrives within feedPing, it pings the server and
// returns "".
func wait(ctx context.Context, conn *pgx.Conn) (string, error) {
	quiet, cancel := context.WithTimeout(ctx, feedPing)
	defer cancel()
	n, err := conn.WaitForNotification(quiet)
	if err == nil {
		return n.Payload, nil
	}
	if quiet.Err() == nil || ctx.Err() != nil {
		return "", err
	}
	ping, cancel := context.WithTimeout(ctx, feedPing)
	defer cancel()
	return "", conn.Ping(ping)
}

// parseChange parses a notification of the form "version due queue key". The due time is in
// microseconds, or empty if there is none. The queue and key are hex-encoded.
func parseChange(payload string) (core.Change, bool) {
	f := strings.Split(payload, " ")
	if len(f) != 4 {
		return core.Change{}, false
	}
	version, err1 := strconv.ParseUint(f[0], 10, 64)
	queue, err2 := hex.DecodeString(f[2])
	key, err3 := hex.DecodeString(f[3])
	if err1 != nil || err2 != nil || err3 != nil {
		return core.Change{}, false
	}
	r := core.Record{Key: string(key), Version: version, Queue: string(queue)}
	if us, err := strconv.ParseInt(f[1], 10, 64); err == nil {
		r.Due = time.UnixMicro(us).UTC()
	}
	return core.ChangeOf(r), true
}
