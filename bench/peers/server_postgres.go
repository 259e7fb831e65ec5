package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/belfry-io/belfry/internal/localserver"
)

// postgresConnections is the server's max_connections. It covers all pods and the server's own
// connections.
const postgresConnections = 800

// startPostgres starts a PostgreSQL server with its default settings.
func startPostgres(ctx context.Context) (*silentServer, error) {
	bin, err := postgresBinaries()
	if err != nil {
		return nil, err
	}
	s := &silentServer{stop: syscall.SIGINT}
	s.Temporary, err = localserver.StartTemporary(ctx, "postgres", func(dir, addr string) (*exec.Cmd, error) { return postgresCommand(ctx, bin, dir, addr) })
	if err != nil {
		return nil, err
	}
	s.address = "postgres://postgres@" + s.Addr + "/postgres"
	if err := awaitPostgres(ctx, s); err != nil {
		return nil, errors.Join(fmt.Errorf("start PostgreSQL: %w", err), s.Close())
	}
	return s, nil
}

// postgresCommand runs initdb and returns the command that starts the server.
func postgresCommand(ctx context.Context, bin, dir, host string) (*exec.Cmd, error) {
	as, err := unprivileged(dir)
	if err != nil {
		return nil, err
	}
	// asServerUser makes a command run as the server's user, in the server's directory.
	asServerUser := func(cmd *exec.Cmd) *exec.Cmd {
		cmd.Dir, cmd.Env, cmd.SysProcAttr = dir, append(cmd.Environ(), "LC_ALL=C"), &syscall.SysProcAttr{Credential: as}
		return cmd
	}
	data := filepath.Join(dir, "data")
	initdb := asServerUser(exec.CommandContext(ctx, filepath.Join(bin, "initdb"), "--pgdata", data, "--username", "postgres", "--auth", "trust",
		"--encoding", "UTF8", "--locale", "C.UTF-8", "--no-sync"))
	if out, err := initdb.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("initdb: %w: %s", err, out)
	}
	_, port, _ := strings.Cut(host, ":")
	//nolint:noctx // the path comes from postgresBinaries, and Close stops the process
	return asServerUser(exec.Command(filepath.Join(bin, "postgres"), "-D", data, "-p", port, "-c", "listen_addresses=127.0.0.1",
		"-c", "unix_socket_directories=", "-c", "max_connections="+strconv.Itoa(postgresConnections))), nil
}

// awaitPostgres waits until the server accepts queries, and then reads its version.
func awaitPostgres(ctx context.Context, s *silentServer) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return s.Await(ctx, func(ctx context.Context) error {
		c, err := pgx.Connect(ctx, s.Address())
		if err != nil {
			return err
		}
		version, _, _ := strings.Cut(c.PgConn().ParameterStatus("server_version"), " ")
		s.facts = facts("PostgreSQL_version", version, "settings", "defaults except max_connections")
		return c.Close(ctx)
	})
}

// unprivileged chooses a non-root user for the server and makes that user the owner of dir, because
// PostgreSQL refuses to run as root. It returns nil if the current user is not root.
func unprivileged(dir string) (*syscall.Credential, error) {
	if os.Getuid() != 0 {
		return nil, nil //nolint:nilnil // nil keeps the current user
	}
	u, err := user.Lookup("postgres")
	if err != nil {
		u, err = user.Lookup("nobody")
	}
	if err != nil {
		return nil, fmt.Errorf("cannot find a user account for the PostgreSQL server: %w", err)
	}
	uid, err1 := strconv.ParseUint(u.Uid, 10, 32)
	gid, err2 := strconv.ParseUint(u.Gid, 10, 32)
	if err := errors.Join(err1, err2); err != nil {
		return nil, fmt.Errorf("cannot find a user account for the PostgreSQL server: %w", err)
	}
	if err := os.Chown(dir, int(uid), int(gid)); err != nil {
		return nil, fmt.Errorf("cannot change the directory's owner to %s: %w", u.Username, err)
	}
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, nil
}

// postgresBinaries returns the directory of the postgres binary on the PATH, or else of the newest
// version in /usr/lib/postgresql.
func postgresBinaries() (string, error) {
	if path, err := exec.LookPath("postgres"); err == nil {
		if path, err = filepath.EvalSymlinks(path); err == nil {
			return filepath.Dir(path), nil
		}
	}
	found, err := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if err != nil || len(found) == 0 {
		return "", fmt.Errorf("PostgreSQL is neither on the PATH nor in /usr/lib/postgresql; install the \"postgresql\" package: %w", exec.ErrNotFound)
	}
	return filepath.Dir(slices.MaxFunc(found, func(a, b string) int { return postgresMajor(a) - postgresMajor(b) })), nil
}

// postgresMajor returns the major version in a path such as /usr/lib/postgresql/15/bin/postgres, or
// 0 if there is none.
func postgresMajor(path string) int {
	n, err := strconv.Atoi(filepath.Base(filepath.Dir(filepath.Dir(path))))
	if err != nil {
		return 0
	}
	return n
}
