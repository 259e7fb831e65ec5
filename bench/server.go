package bench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/belfry-io/belfry/internal/base/localport"
)

const (
	serverTries = 3                // another process may take the chosen port before the server binds it
	serverReady = 30 * time.Second // startup timeout
)

// A Server is a server process started by a run. It listens on free loopback ports and has its own
// temporary directory.
type Server struct {
	Addr string // host:port for clients

	kind  string
	dir   string
	ports *localport.Reservation
	cmd   *exec.Cmd
	done  chan struct{} // closed when the process has exited
}

// StartServer starts a server and waits until the server accepts connections.
//
// The command argument is a function that builds the server's command line. The function receives a
// temporary directory and two free loopback addresses. The server must listen on the first address.
//
// To stop the server, call [Server.End]. Once the server has started, cancelling ctx does not stop
// it. On Linux, the server is killed when the calling process exits.
func StartServer(ctx context.Context, kind string, command func(dir string, hosts []string) (*exec.Cmd, error)) (*Server, error) {
	for try := 1; ; try++ {
		s := &Server{kind: kind}
		err := s.start(ctx, command)
		if err == nil {
			return s, nil
		}
		if err = errors.Join(err, s.End(syscall.SIGKILL)); try == serverTries || ctx.Err() != nil {
			return nil, fmt.Errorf("start %s: %w", kind, err)
		}
	}
}

func (s *Server) start(ctx context.Context, command func(dir string, hosts []string) (*exec.Cmd, error)) error {
	var err error
	if s.dir, err = os.MkdirTemp("", "belfry-bench-"+s.kind+"-"); err != nil {
		return fmt.Errorf("cannot create the data directory: %w", err)
	}
	if s.ports, err = localport.Reserve(2); err != nil {
		return fmt.Errorf("choose the server's addresses: %w", err)
	}
	s.Addr = s.ports.Addrs[0]
	log, err := os.Create(filepath.Join(s.dir, "log"))
	if err != nil {
		return fmt.Errorf("cannot create the log file: %w", err)
	}
	defer log.Close() //nolint:errcheck // the child process has its own file descriptor
	cmd, err := command(s.dir, s.ports.Addrs)
	if err != nil {
		return err
	}
	cmd.Stdout, cmd.Stderr = log, log
	endWithParent(cmd)
	if err := cmd.Start(); err != nil {
		return err //nolint:wrapcheck // the error already contains the program name
	}
	s.cmd, s.done = cmd, make(chan struct{})
	go func() {
		defer close(s.done)
		_ = s.cmd.Wait() // the server is always stopped by a signal
	}()
	return s.ready(ctx)
}

// ready waits until the server accepts connections.
func (s *Server) ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, serverReady)
	defer cancel()
	for {
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp", s.Addr)
		if err == nil {
			return c.Close() //nolint:wrapcheck // closing an unused connection needs no context
		}
		select {
		case <-s.done:
			return fmt.Errorf("the server exited during startup: %s", s.lastLogLine())
		default:
		}
		if err := wait(ctx, 20*time.Millisecond); err != nil {
			return fmt.Errorf("stopped waiting for the server to accept connections: %w", err)
		}
	}
}

// lastLogLine returns the last line of the server's log.
func (s *Server) lastLogLine() string {
	data, err := os.ReadFile(filepath.Join(s.dir, "log"))
	if err != nil {
		return "its log could not be read"
	}
	return lastLine(data)
}

func lastLine(text []byte) string {
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return lines[len(lines)-1]
}

func (s *Server) signal(sig os.Signal) error {
	if err := s.cmd.Process.Signal(sig); err != nil {
		return fmt.Errorf("signal %s: %w", s.kind, err)
	}
	return nil
}

// PID returns the server's process ID.
func (s *Server) PID() int { return s.cmd.Process.Pid }

// End sends sig to the server, waits for it to exit and removes its data directory.
func (s *Server) End(sig os.Signal) error {
	if s.cmd != nil {
		_ = s.signal(sig) // the process may already have exited
		<-s.done
	}
	s.ports.Release()
	if err := os.RemoveAll(s.dir); err != nil {
		return fmt.Errorf("cannot remove the directory of the %s server: %w", s.kind, err)
	}
	return nil
}
