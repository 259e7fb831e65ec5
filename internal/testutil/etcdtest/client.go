package etcdtest

import (
	"context"
	"crypto/tls"
	"errors"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// Client returns a client for all members. It logs in as root if authentication is enabled, and is
// closed when the test ends.
func (e *Cluster) Client(t testing.TB) *clientv3.Client {
	t.Helper()
	return e.client(t, e.endpoints()...)
}

// Client returns a client for this member only. It logs in as root if authentication is enabled,
// and is closed when the test ends.
func (m *Member) Client(t testing.TB) *clientv3.Client {
	t.Helper()
	return m.cluster.client(t, m.Addr)
}

func (e *Cluster) client(t testing.TB, endpoints ...string) *clientv3.Client {
	t.Helper()
	c, err := e.connect(e.password, endpoints...)
	if err != nil {
		t.Fatalf("connect to etcd: %v", err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// connect connects as root, or anonymously if password is empty.
func (e *Cluster) connect(password string, endpoints ...string) (*clientv3.Client, error) {
	c := clientv3.Config{Endpoints: endpoints, DialTimeout: waitfor.Limit, Logger: zap.NewNop()}
	if password != "" {
		c.Username, c.Password = "root", password
	}
	if e.o.Authority != nil {
		c.TLS = &tls.Config{InsecureSkipVerify: true} // some tests give the server an invalid certificate on purpose
	}
	if e.o.ClientCerts {
		own := e.o.Authority.Sign("127.0.0.1", time.Now().Add(time.Hour))
		pair, err := tls.LoadX509KeyPair(own.Cert, own.Key)
		if err != nil {
			return nil, err
		}
		c.TLS.Certificates = []tls.Certificate{pair}
	}
	return clientv3.New(c)
}

// Ask calls f with a client for all members and a context with a timeout. The client logs in as
// root if authentication is enabled.
func (e *Cluster) Ask(f func(context.Context, *clientv3.Client) error) error {
	c, err := e.connect(e.password, e.endpoints()...)
	if err != nil {
		return err
	}
	return within(waitfor.Limit, c, f)
}

// ask calls f with an anonymous client for this member.
func (m *Member) ask(limit time.Duration, f func(context.Context, *clientv3.Client) error) error {
	c, err := m.cluster.connect("", m.Addr)
	if err != nil {
		return err
	}
	return within(limit, c, f)
}

func within(limit time.Duration, c *clientv3.Client, f func(context.Context, *clientv3.Client) error) error {
	defer c.Close() //nolint:errcheck // no requests are in flight
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return f(ctx, c)
}

// Ready waits until the member serves a linearizable read, which requires a leader. It returns an
// error if that takes longer than limit.
func (m *Member) Ready(limit time.Duration) error {
	return m.ask(limit, func(ctx context.Context, c *clientv3.Client) error {
		return m.AwaitServer(ctx, func(ctx context.Context) error {
			try, cancel := context.WithTimeout(ctx, 2*time.Second)
			defer cancel()
			_, err := c.Get(try, "health")
			if errors.Is(err, rpctypes.ErrUserEmpty) || errors.Is(err, rpctypes.ErrPermissionDenied) { // etcd checks permissions after the read has succeeded
				return nil
			}
			return err
		})
	})
}

// status returns the member's status. It responds quickly even if there is no leader.
func (m *Member) status() (s *clientv3.StatusResponse, err error) {
	err = m.ask(time.Second, func(ctx context.Context, c *clientv3.Client) error {
		s, err = c.Status(ctx, m.Addr)
		return err
	})
	return s, err
}

// Users enables authentication. It creates the root user with the given password, and the other
// users with access to their key prefixes.
func (e *Cluster) Users(root string, others ...User) {
	e.t.Helper()
	c := e.Client(e.t)
	ctx, cancel := context.WithTimeout(e.t.Context(), waitfor.Limit)
	defer cancel()
	for _, u := range append([]User{{Name: "root", Password: root}}, others...) {
		_, err := c.RoleAdd(ctx, u.Name)
		e.must(err)
		if u.Name != "root" {
			_, err = c.RoleGrantPermission(ctx, u.Name, u.Prefix, clientv3.GetPrefixRangeEnd(u.Prefix), clientv3.PermissionType(clientv3.PermReadWrite))
			e.must(err)
		}
		_, err = c.UserAdd(ctx, u.Name, u.Password)
		e.must(err)
		_, err = c.UserGrantRole(ctx, u.Name, u.Name)
		e.must(err)
	}
	_, err := c.AuthEnable(ctx)
	e.must(err)
	e.password = root
	e.Healthy()
}

// A User is an etcd user with read and write access to the keys under Prefix.
type User struct{ Name, Password, Prefix string }

func (e *Cluster) must(err error) {
	e.t.Helper()
	if err != nil {
		e.t.Fatalf("etcd: %v", err)
	}
}
