package postgres

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/url"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
)

// A server is a PostgreSQL server started for one test on a free loopback port. Its methods fail
// the test on error.
type server struct {
	t     testing.TB
	bin   string
	dir   string
	port  int
	as    *syscall.Credential // nil means the user who runs the test
	cmd   *exec.Cmd
	done  chan struct{}
	count atomic.Int64
}

// start starts a server with extra settings such as "fsync=off". If PostgreSQL is not installed,
// start skips the test, or fails it if the BELFRY_REQUIRE environment variable includes postgres.
func start(t testing.TB, settings ...string) *server {
	t.Helper()
	s := &server{t: t, bin: binaries(t), port: reservePort(t)}
	dir, err := os.MkdirTemp("", "belfry-postgres-") //nolint:usetesting // the server's user cannot access t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	s.dir = filepath.Join(dir, "data")
	if os.Getuid() == 0 {
		s.as = unprivileged(t)
		if err := errors.Join(os.Chmod(dir, 0o755), os.Chown(dir, int(s.as.Uid), int(s.as.Gid))); err != nil {
			t.Fatal(err)
		}
	}
	s.tool("initdb", "--pgdata", s.dir, "--username", "postgres", "--auth", "trust", "--encoding", "UTF8", "--locale", "C.UTF-8", "--no-sync")
	for i, line := range settings {
		settings[i] = line + "\n"
	}
	conf, err := os.OpenFile(filepath.Join(s.dir, "postgresql.conf"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conf.WriteString(strings.Join(settings, "")); err != nil {
		t.Fatal(err)
	}
	if err := conf.Close(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.end(syscall.SIGQUIT) })
	s.run()
	return s
}

// binaries returns the bin directory of the newest installed PostgreSQL.
func binaries(t testing.TB) string {
	t.Helper()
	if path, err := exec.LookPath("postgres"); err == nil {
		if path, err = filepath.EvalSymlinks(path); err == nil {
			return filepath.Dir(path)
		}
	}
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if len(found) > 0 {
		return filepath.Dir(slices.MaxFunc(found, func(a, b string) int { return major(a) - major(b) }))
	}
	if slices.Contains(strings.Split(os.Getenv("BELFRY_REQUIRE"), ","), "postgres") {
		t.Fatal("PostgreSQL is required (BELFRY_REQUIRE) and neither on the PATH nor in /usr/lib/postgresql")
	}
	t.Skip("NOT TESTED: no PostgreSQL (BELFRY_REQUIRE=postgres makes this a failure)")
	return ""
}

// major returns the major version in a path such as /usr/lib/postgresql/15/bin/postgres.
func major(path string) int {
	n, _ := strconv.Atoi(filepath.Base(filepath.Dir(filepath.Dir(path))))
	return n
}

// unprivileged returns the user that runs the server if the test runs as root. PostgreSQL refuses
// to run as root.
func unprivileged(t testing.TB) *syscall.Credential {
	t.Helper()
	u, err := user.Lookup("postgres")
	if err != nil {
		u, err = user.Lookup("nobody")
	}
	if err != nil {
		t.Fatal(err)
	}
	uid, err1 := strconv.ParseUint(u.Uid, 10, 32)
	gid, err2 := strconv.ParseUint(u.Gid, 10, 32)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
}

// reservePort reserves a port below the ephemeral range until the test ends, so that nothing takes
// the port while the server is down. The reservation is a UDP socket with the same number.
// This module imports none of belfry's internal packages, so that it still builds when it is copied.
func reservePort(t testing.TB) int {
	t.Helper()
	for range 1000 {
		port := 10_000 + rand.IntN(20_000)
		addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
		reservation, err := net.ListenPacket("udp", addr)
		if err != nil {
			continue
		}
		t.Cleanup(func() { _ = reservation.Close() })
		if canListen(addr) {
			return port
		}
	}
	t.Fatal("no loopback port is free")
	return 0
}

// canListen reports whether the TCP address is unused. It holds the fork lock, because a child that
// another goroutine forks would keep the listener open until it calls exec.
func canListen(addr string) bool {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	l, err := net.Listen("tcp", addr)
	return err == nil && l.Close() == nil
}

// command returns a command that runs a PostgreSQL program as the server's user.
func (s *server) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(s.bin, name), args...)
	cmd.Dir = filepath.Dir(s.dir)
	cmd.Env = append(os.Environ(), "LC_ALL=C", "PGHOST=127.0.0.1", "PGPORT="+strconv.Itoa(s.port), "PGUSER=postgres")
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: s.as}
	return cmd
}

// tool runs a PostgreSQL program to completion and returns its output.
func (s *server) tool(name string, args ...string) string {
	s.t.Helper()
	out, err := s.command(name, args...).CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", name, err, out)
	}
	return string(out)
}

// run starts or restarts the server and waits until it responds.
func (s *server) run() {
	s.t.Helper()
	log, err := os.Create(filepath.Join(filepath.Dir(s.dir), "log"))
	if err != nil {
		s.t.Fatal(err)
	}
	defer log.Close()
	s.cmd = s.command("postgres", "-D", s.dir, "-p", strconv.Itoa(s.port), "-c", "listen_addresses=127.0.0.1",
		"-c", "unix_socket_directories=", "-c", "max_connections=200")
	s.cmd.Stdout, s.cmd.Stderr = log, log
	if err := s.cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.done = make(chan struct{})
	go func(cmd *exec.Cmd, done chan struct{}) {
		defer close(done)
		_ = cmd.Wait()
	}(s.cmd, s.done)
	eventually(s.t, func() error {
		err := s.try(`SELECT 1`)
		if err == nil {
			return nil
		}
		text, _ := os.ReadFile(log.Name())
		select {
		case <-s.done:
			s.t.Fatalf("postgres has exited:\n%s", text)
		default:
		}
		return fmt.Errorf("postgres does not respond: %w\n%s", err, text)
	})
}

// end stops the server. SIGQUIT simulates a crash, and SIGINT requests a fast, clean shutdown.
func (s *server) end(sig syscall.Signal) {
	if s.done == nil {
		return
	}
	_ = s.cmd.Process.Signal(sig)
	<-s.done
}

// url returns the URL of the store in a schema.
func (s *server) url(schema string) string {
	return fmt.Sprintf("postgres://postgres@127.0.0.1:%d/postgres?connect_timeout=60&search_path=%s", s.port, url.QueryEscape(schema))
}

// on runs the tests sequentially on this server, because creating a server takes seconds.
func (s *server) on(t *testing.T, tests ...func(*testing.T, *server)) {
	t.Helper()
	for _, test := range tests {
		name := runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name()
		t.Run(name[strings.LastIndexByte(name, '.')+1:], func(t *testing.T) {
			outer := s.t
			defer func() { s.t = outer }()
			s.t = t
			test(t, s)
		})
	}
}

// place creates an empty schema and returns its name.
func (s *server) place() string {
	s.t.Helper()
	name := fmt.Sprintf("place%d", s.count.Add(1))
	s.exec("CREATE SCHEMA " + name)
	return name
}

// exec runs SQL as the superuser.
func (s *server) exec(sql string) {
	s.t.Helper()
	if err := s.try(sql); err != nil {
		s.t.Fatalf("%s: %v", sql, err)
	}
}

func (s *server) try(sql string) error {
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()
	conn, err := pgx.Connect(ctx, s.url("public"))
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	_, err = conn.Exec(ctx, sql)
	return err
}
