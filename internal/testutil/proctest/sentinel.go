package proctest

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/localserver"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// StartReplica starts a replica of the server at the address primary, which may be a [Proxy]. It
// returns after the initial synchronisation.
func StartReplica(t testing.TB, primary string, args ...string) *Redis {
	t.Helper()
	r := StartRedis(t, append([]string{"--repl-diskless-sync-delay", "0"}, args...)...)
	r.Follow(primary)
	return r
}

// Follow makes the server a replica of the server at the address primary and waits until it is in
// sync.
func (r *Redis) Follow(primary string) {
	r.t.Helper()
	host, port := splitAddr(r.t, primary)
	if got := r.Command("REPLICAOF " + host + " " + port); !strings.HasPrefix(got, "+OK") {
		r.t.Fatalf("REPLICAOF %s %s: %q", host, port, got)
	}
	waitfor.Condition(r.t, "the replica is in sync", func() bool {
		return strings.Contains(r.Command("INFO replication"), "master_link_status:up")
	})
}

// Command sends one inline command and returns the raw reply, or "" if the server is down. The
// server must not be paused.
func (r *Redis) Command(line string) string { return command(r.Addr, line) }

// command sends an inline command without using a client library.
func command(addr, line string) string {
	c, err := net.DialTimeout("tcp", addr, waitfor.Limit)
	if err != nil {
		return ""
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(waitfor.Limit)); err != nil {
		return ""
	}
	if _, err := fmt.Fprintf(c, "%s\r\n", line); err != nil {
		return ""
	}
	in := bufio.NewReader(c)
	first, err := in.ReadString('\n')
	if err != nil || !strings.HasPrefix(first, "$") {
		return first
	}
	var size int
	if _, err := fmt.Sscanf(first, "$%d", &size); err != nil || size < 0 {
		return ""
	}
	body := make([]byte, size)
	n, _ := io.ReadFull(in, body) // a server that dies leaves a partial reply
	return string(body[:n])
}

// Sentinels is a Redis Sentinel deployment with a primary, its replicas and three sentinels.
type Sentinels struct {
	Primary  *Redis // the initial primary
	Replicas []*Redis
	Addrs    []string // addresses of the sentinels

	t testing.TB
}

// sentinelMaster is the master name in the sentinels' configuration.
const sentinelMaster = "bells"

// steadyTimeout is a failure detection timeout that no test reaches.
const steadyTimeout = time.Hour

// StartSentinels starts a primary, the given number of replicas and three sentinels. The args are
// passed to the primary and the replicas. The sentinels detect failures as described for
// [Sentinels.DetectFailures].
func StartSentinels(t testing.TB, replicas int, args ...string) *Sentinels {
	t.Helper()
	s := StartSteadySentinels(t, replicas, args...)
	s.DetectFailures()
	return s
}

// StartSteadySentinels is like [StartSentinels], but the sentinels ignore failures, so that a
// stalled machine does not cause a failover.
func StartSteadySentinels(t testing.TB, replicas int, args ...string) *Sentinels {
	t.Helper()
	s := &Sentinels{t: t, Primary: StartRedis(t, args...)}
	for range replicas {
		s.Replicas = append(s.Replicas, StartReplica(t, s.Primary.Addr, args...))
	}
	for range 3 {
		s.Addrs = append(s.Addrs, StartSentinel(t, s.Primary.Addr))
	}
	for _, a := range s.Addrs {
		waitfor.Condition(t, "the sentinels know one another and the replicas", func() bool {
			info := command(a, "INFO sentinel")
			return strings.Contains(info, fmt.Sprintf("slaves=%d,sentinels=3", replicas)) && strings.Contains(info, "status=ok")
		})
	}
	return s
}

// StartSentinel starts one sentinel for the server at the address primary, and returns its address.
func StartSentinel(t testing.TB, primary string) string {
	t.Helper()
	binary := Find(t, "redis", "redis-server")
	dir, addr := t.TempDir(), QuietAddr(t)
	host, port := splitAddr(t, primary)
	conf := filepath.Join(dir, "sentinel.conf")
	text := fmt.Sprintf("sentinel monitor %[1]s %[2]s %[3]s 2\nsentinel down-after-milliseconds %[1]s %[4]d\nsentinel failover-timeout %[1]s %[4]d\n",
		sentinelMaster, host, port, steadyTimeout.Milliseconds())
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	p := NewProcess(t, "sentinel")
	t.Cleanup(p.Kill)
	args := append([]string{conf, "--sentinel"}, localserver.RedisArgs(dir, addr, "--appendonly", "no")...)
	p.startRedis(exec.Command(binary, args...), dir, addr)
	return addr
}

// URL returns the belfry backend URL of the sentinels, with an optional query such as "prefix=a".
func (s *Sentinels) URL(query string) string {
	u := "redis+sentinel://" + strings.Join(s.Addrs, ",") + "?master=" + sentinelMaster
	if query != "" {
		u += "&" + query
	}
	return u
}

// Current returns the address of the current primary according to the first sentinel.
func (s *Sentinels) Current() string {
	for line := range strings.Lines(command(s.Addrs[0], "INFO sentinel")) {
		if _, rest, ok := strings.Cut(line, "address="); ok {
			addr, _, _ := strings.Cut(rest, ",")
			return addr
		}
	}
	return ""
}

// DetectFailures makes the sentinels consider a server down after half a second without a reply.
func (s *Sentinels) DetectFailures() {
	s.t.Helper()
	s.setTimeouts(500*time.Millisecond, 3*time.Second)
}

// IgnoreFailures prevents further automatic failovers.
func (s *Sentinels) IgnoreFailures() {
	s.t.Helper()
	s.setTimeouts(steadyTimeout, steadyTimeout)
}

func (s *Sentinels) setTimeouts(down, failover time.Duration) {
	s.t.Helper()
	line := fmt.Sprintf("SENTINEL SET %s down-after-milliseconds %d failover-timeout %d", sentinelMaster, down.Milliseconds(), failover.Milliseconds())
	for _, addr := range s.Addrs {
		if got := command(addr, line); !strings.HasPrefix(got, "+OK") {
			s.t.Fatalf("%s: %q", line, got)
		}
	}
}

// Failover asks the sentinels to promote a replica. A sentinel refuses until it has recently heard
// from a replica.
func (s *Sentinels) Failover() {
	s.t.Helper()
	waitfor.Success(s.t, "a sentinel starts a failover", func() error {
		if got := command(s.Addrs[0], "SENTINEL FAILOVER "+sentinelMaster); !strings.HasPrefix(got, "+OK") {
			return fmt.Errorf("the reply is %q", got)
		}
		return nil
	})
}
