package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/base/shutdown"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/timing"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A pod gets SIGTERM while its store is frozen, its archive and its trace collector hang, and its job
// ignores SIGTERM.
func TestRelease_PodStopsInTimeBesideAFrozenStore(t *testing.T) {
	proctest.SkipIfShort(t, "starts servers and pods")
	for name, start := range map[string]func(*testing.T) (url string, freeze func()){
		"redis": func(t *testing.T) (string, func()) {
			t.Helper()
			redis := proctest.StartRedis(t)
			return redis.URL(""), redis.Pause
		},
		"etcd": func(t *testing.T) (string, func()) {
			t.Helper()
			etcd := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
			return etcd.URL(""), etcd.Members[0].Pause
		},
		"raft": startOtherVoters,
	} {
		t.Run(name, func(t *testing.T) {
			url, freeze := start(t)
			hanging := proctest.StartProxy(t, proctest.StartRedis(t).Addr)
			hanging.Set(proctest.Hold, proctest.Hold)
			t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "http://"+hanging.Addr)
			t.Setenv("BELFRY_ARCHIVE_ACCESS_KEY", "key")
			t.Setenv("BELFRY_ARCHIVE_SECRET_KEY", "secret")

			marks := t.TempDir()
			jobs := updateConfigMap(t, t.TempDir(), "jobs:\n  - {id: stuck, schedule: every 1s, queue: own, handler: exec, "+
				`payload: {argv: [sh, -c, 'trap "" TERM; echo started; touch `+marks+`/stuck; sleep 20']}}`+"\n")
			pod := proctest.StartPod(t, binary(t), "stopping", "--backend", url, "--drain", "0", "--queues", "own", "--jobs-file", jobs,
				"--archive", "s3://bucket?endpoint=http://"+hanging.Addr, "--archive-spool", t.TempDir(), "--http", "127.0.0.1:0")
			awaitTouch(t, marks, "stuck")

			freeze()
			began := time.Now()
			pod.Interrupt()
			pod.Exit(ExitFailed, shutdown.Overhead)
			timing.Report(t, "exit beside a frozen store", time.Since(began), shutdown.Overhead)
			if log := pod.Output(); !strings.Contains(log, "drain=0s") || !strings.Contains(log, "closing=archive") {
				t.Errorf("the log lacks the drain timeout or the abandoned archive:\n%s", log)
			}
		})
	}
}

// startOtherVoters starts two of three Raft members. It returns the URL of the third.
func startOtherVoters(t *testing.T) (url string, freeze func()) {
	t.Helper()
	hosts := []string{proctest.QuietAddr(t), proctest.QuietAddr(t), proctest.QuietAddr(t)}
	urlOf := func(i int) string {
		return "raft://" + strings.Join(hosts, ",") + "?listen=" + hosts[i] + "&dir=" + t.TempDir()
	}
	first := proctest.StartPod(t, binary(t), "first", "--backend", urlOf(0))
	second := proctest.StartPod(t, binary(t), "second", "--backend", urlOf(1))
	return urlOf(2), func() {
		waitfor.Condition(t, "the leader promotes the other members", func() bool {
			return strings.Count(first.Output()+second.Output(), "act=promote") >= len(hosts)-1
		})
		first.Pause()
		second.Pause()
	}
}
