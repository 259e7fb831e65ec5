package localserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/belfry-io/belfry/internal/base/localport"
)

const startTimeout = 30 * time.Second

// A Temporary is a server with a free loopback port and a temporary directory.
type Temporary struct {
	*Process

	Addr string // host:port for clients
	Dir  string

	port *localport.Reservation
}

// StartTemporary starts the server that command describes, and waits until it accepts connections on
// addr. The name appears in errors. Once the server has started, cancelling ctx does not stop it. On
// Linux, it is killed when the calling process exits.
func StartTemporary(ctx context.Context, name string, command func(dir, addr string) (*exec.Cmd, error)) (*Temporary, error) {
	s := &Temporary{}
	if err := s.start(ctx, name, command); err != nil {
		return nil, fmt.Errorf("start %s: %w", name, errors.Join(err, s.Remove(syscall.SIGKILL)))
	}
	return s, nil
}

func (s *Temporary) start(ctx context.Context, name string, command func(dir, addr string) (*exec.Cmd, error)) (err error) {
	if s.Dir, err = os.MkdirTemp("", "belfry-bench-"+name+"-"); err != nil {
		return err
	}
	if s.port, err = localport.Reserve(1); err != nil {
		return err
	}
	s.Addr = s.port.Addrs[0]
	cmd, err := command(s.Dir, s.Addr)
	if err != nil {
		return err
	}
	endWithParent(cmd)
	if s.Process, err = Launch(cmd, s.Dir); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return s.Await(ctx, func(ctx context.Context) error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.Addr)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// Remove ends the server with sig, and removes its directory.
func (s *Temporary) Remove(sig os.Signal) error {
	var err error
	if s.Process != nil {
		err = s.End(sig)
	}
	s.port.Release()
	return errors.Join(err, os.RemoveAll(s.Dir))
}
