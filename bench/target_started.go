package bench

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"time"
)

// A startedTarget is a store whose server the run started. Closing it stops the server and deletes
// its data.
type startedTarget struct {
	target

	server *Server
	proxy  *delayProxy // nil if the pods connect directly
}

// openStarted starts a server and opens a target on it.
func openStarted(ctx context.Context, c *Config, kind, run string, w *Workload) (target, error) {
	s, err := startServer(ctx, c.Programs, kind)
	if err != nil {
		return nil, err
	}
	inner, err := openTarget(ctx, &Config{Address: s.url()}, run, w)
	if err != nil {
		return nil, errors.Join(err, s.End(syscall.SIGKILL))
	}
	return &startedTarget{target: inner, server: s}, nil
}

func (s *startedTarget) delayReplies(ctx context.Context, delay time.Duration) (err error) {
	s.proxy, err = startDelayProxy(ctx, "127.0.0.1:0", s.server.Addr, delay)
	return err
}

func (s *startedTarget) pod(n int) string {
	if s.proxy == nil {
		return s.target.pod(n)
	}
	return strings.Replace(s.target.pod(n), s.server.Addr, s.proxy.addr(), 1)
}

func (s *startedTarget) clean(context.Context) error { return nil }

func (s *startedTarget) close() error {
	if s.proxy != nil {
		s.proxy.close()
	}
	return errors.Join(s.target.close(), s.server.End(syscall.SIGKILL))
}
