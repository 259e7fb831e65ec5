package redis

import (
	"cmp"
	"fmt"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/core"
)

// defaultReadAttempts is the number of times a read is tried if max_retries is not set.
const defaultReadAttempts = 3

// checkOptions rejects go-redis options that the store cannot support. All other documented
// go-redis options are honored. The retry options apply only to reads, because writes are never
// retried.
func checkOptions(o *goredis.Options) error {
	if o.Protocol != 0 && o.Protocol != 2 {
		return &core.FieldError{Field: "protocol", Problem: fmt.Sprintf("protocol version %d is not supported because belfry always uses RESP2", o.Protocol), Remedy: "remove the parameter"}
	}
	for _, t := range []struct {
		name  string
		given time.Duration
	}{{"dial_timeout", o.DialTimeout}, {"read_timeout", o.ReadTimeout}, {"write_timeout", o.WriteTimeout}} {
		if t.given != 0 && !validTimeout(t.given) {
			return &core.FieldError{Field: t.name, Problem: "the timeout is out of range", Remedy: "use a value from 100ms to 1m"}
		}
	}
	return nil
}

// validTimeout reports whether d is in the allowed range for a command timeout.
func validTimeout(d time.Duration) bool { return d >= 100*time.Millisecond && d <= time.Minute }

// readAttempts returns the maximum number of times a read is tried.
func (s *Settings) readAttempts() int {
	switch n := s.Server.MaxRetries; {
	case n < 0:
		return 1
	case n > 0:
		return 1 + n
	}
	return defaultReadAttempts
}

// retryDelay returns the backoff to wait after the given read attempt.
func (s *Settings) retryDelay(try int) time.Duration {
	d, most := max(0, s.Server.MinRetryBackoff), s.Server.MaxRetryBackoff
	for ; try > 1 && d < time.Minute; try-- {
		d *= 2
	}
	if most > 0 {
		d = min(d, most)
	}
	return d
}

// clientOptions returns the go-redis options for one connection pool.
func (s *Settings) clientOptions() *goredis.Options {
	o := *s.Server
	o.MaxRetries = -1 // writes must never be retried
	o.ContextTimeoutEnabled = true
	o.DisableIdentity = true
	o.Protocol = 2
	o.DialerRetries = 1 // the engine does its own retries
	o.DialTimeout = cmp.Or(o.DialTimeout, 2*time.Second)
	if o.ReadTimeout <= 0 {
		o.ReadTimeout = s.Timeout
	}
	if o.WriteTimeout <= 0 {
		o.WriteTimeout = s.Timeout
	}
	o.ReadTimeout += s.Confirm.Within + ackTimeout
	o.PipelinePoolSize = cmp.Or(o.PipelinePoolSize, -1) // without this, there could be twice as many connections as pool_size
	if s.Sentinel != nil {
		o.Addr, o.Dialer = "the primary "+s.Sentinel.Master, s.Sentinel.dialer(&o)
	}
	return &o
}
