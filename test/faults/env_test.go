package faults_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

const (
	faultJobs       = 120                    // number of jobs; each fires once per second at its own offset
	shortTTL        = 3 * time.Second        // session TTL if the fault should make sessions expire
	longTTL         = time.Minute            // session TTL if no session may expire, even on a busy machine
	longFreeze      = longTTL * 2 / 5        // a freeze that a session must survive
	recoveryRuns    = 3                      // consecutive fire times that each job must run after the fault
	warmup          = 5 * time.Second        // minimum time that the jobs run before the fault begins
	recoveryTime    = 3 * time.Second        // target for the recovery after the fault ends
	observationTime = 4 * time.Second        // time that the cluster is observed after recovery
	faultMargin     = 500 * time.Millisecond // triggers due this long before the fault may already be delayed by it
)

// A fault is a failure that is injected into real pods and their backend. Each fault is one table
// row in README.md.
type fault struct {
	name           string
	description    string           // text for the table's description column
	realBinary     bool             // uses the belfry binary instead of faultpod
	sessionsExpire bool             // sessions may expire and runs may be lost; selects shortTTL
	losesWrites    bool             // the server loses acknowledged writes
	catchesUp      bool             // overdue fire times run, however late they are
	duration       time.Duration    // approximate duration of the fault
	pods           [][]string       // extra arguments for each pod
	startLast      []int            // these pods start once the others have opened their sessions
	query          string           // query string of the backend URL
	raft           *raftNeeds       // if set, the pods form a Raft cluster
	etcd           *etcdNeeds       // if set, the pods use etcd; the default is Redis
	setup          func(s *testEnv) // optional; runs before the pods start
	inject         func(s *testEnv)
	check          func(s *testEnv, r *result)
}

// A testEnv is the environment of one fault run: a backend, its pods, and jobs that fire until the
// cluster has recovered.
type testEnv struct {
	*fault
	*redisBackend // only one of the three embedded backends is set
	*raftBackend
	*etcdBackend
	backend testBackend // the embedded backend that is set

	t    *testing.T
	bin  string
	dir  string           // directory of the execution log
	pods []*proctest.Pod  // current pods
	past []*proctest.Pod  // pods that have been replaced
	jobs []core.JobStatus // job records at the end of the run

	exited map[string]time.Time // by pod name, a time between the last exit and the next start

	from       time.Time // first possible fire time
	begin, end time.Time // period of the fault

	snapshotBegin, snapshotEnd time.Time // period in which the restored snapshot was taken

	off       []int     // indexes of the partitioned pods
	cut, heal time.Time // period in which those pods were certainly unable to claim
}

// A testBackend is the backend that the pods of a testEnv use.
type testBackend interface {
	// start starts pod i with the given arguments and the backend's URL.
	start(i int, bin, name string, args []string) *proctest.Pod

	// open connects to the backend as a client.
	open(ctx context.Context) (core.Store, error)

	// health returns an error if part of the backend is missing or unhealthy.
	health(ctx context.Context) error

	// checkConsistency fails the test if the backend's members have different data. It is called
	// while the pods are running but idle.
	checkConsistency()

	// earlyTolerance returns how long before its fire time a handler may start. Zero selects the
	// default.
	earlyTolerance() time.Duration

	// outlivesPods reports whether the records can be read after all pods have exited.
	outlivesPods() bool
}

// perform injects the fault and returns the result. The verdict and the fault's own check decide
// whether the test passes. Durations are only reported.
func (f *fault) perform(t *testing.T, bin string) *result {
	t.Helper()
	s := &testEnv{fault: f, t: t, bin: bin, dir: t.TempDir(), exited: map[string]time.Time{}}
	s.prepare()
	if f.setup != nil {
		f.setup(s)
	}
	s.startPods()
	s.putJobs()
	s.warmUp()
	s.begin = time.Now()
	f.inject(s)
	s.end = time.Now()
	s.observeRecovery()
	s.finish()
	r := s.collectResult()
	t.Log(r)
	if err := s.verdict(r); err != nil {
		t.Error(err)
	}
	if f.check != nil {
		f.check(s, r)
	}
	s.reportTiming(r)
	return r
}

// prepare starts the backend that the fault requires.
func (s *testEnv) prepare() {
	s.t.Helper()
	switch n := len(s.fault.pods); {
	case s.raft != nil:
		s.raftBackend = newRaftBackend(s.t, n, s.raft, s.query)
		s.backend = s.raftBackend
	case s.etcd != nil:
		s.etcdBackend = newEtcdBackend(s.t, n, s.etcd, s.query)
		s.backend = s.etcdBackend
	default:
		s.redisBackend = newRedisBackend(s.t, n, s.query)
		s.backend = s.redisBackend
	}
}

// network sets how the proxies treat the requests and replies of the given pods, or of all pods if
// none are given. The backend must use proxies.
func (s *testEnv) network(requests, replies proctest.Fate, indexes ...int) {
	wires := s.backend.(interface {
		proxiesOf(pod int) []*proctest.Proxy
	}) //nolint:forcetypeassert // only faults on backends with proxies call this method
	for i := range s.fault.pods {
		if len(indexes) > 0 && !slices.Contains(indexes, i) {
			continue
		}
		for _, p := range wires.proxiesOf(i) {
			p.Set(requests, replies)
		}
	}
}

func (s *testEnv) ttl() time.Duration {
	if s.sessionsExpire {
		return shortTTL
	}
	return longTTL
}

// startPods starts all pods, in the order that the fault requires.
func (s *testEnv) startPods() {
	s.t.Helper()
	s.pods = make([]*proctest.Pod, len(s.fault.pods))
	for i := range s.pods {
		if !slices.Contains(s.startLast, i) {
			s.pods[i] = s.start(i)
		}
	}
	if len(s.startLast) == 0 {
		return
	}
	s.awaitSessions(len(s.pods) - len(s.startLast))
	for _, i := range s.startLast {
		s.pods[i] = s.start(i)
	}
}

// start starts pod i.
func (s *testEnv) start(i int) *proctest.Pod {
	s.t.Helper()
	args := []string{"--evidence", s.dir, "--session-ttl", s.ttl().String()}
	if s.realBinary {
		args = append(args, "--log-level", "warn", "--log-format", "json")
	}
	return s.backend.start(i, s.bin, fmt.Sprintf("pod-%d", i), append(args, s.fault.pods[i]...))
}

// restart replaces pod i, which has exited, with a new process.
func (s *testEnv) restart(i int) {
	s.past = append(s.past, s.pods[i])
	s.exited[s.pods[i].Name] = time.Now()
	s.pods[i] = s.start(i)
}

// connect opens a client connection to the backend, which may still be starting.
func connect(t *testing.T, backend testBackend) (store core.Store) {
	t.Helper()
	waitfor.Success(t, "the backend accepts a client", func() (err error) {
		store, err = backend.open(t.Context())
		return err
	})
	return store
}

// client calls f with a client of the backend.
func (s *testEnv) client(f func(ctx context.Context, c *core.Scheduler)) {
	s.t.Helper()
	store := connect(s.t, s.backend)
	defer store.Close()
	c, err := core.New(store, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	f(s.t.Context(), c)
}

// waitForPods waits until all pods have sessions and the backend is healthy.
func (s *testEnv) waitForPods(ctx context.Context, c *core.Scheduler) {
	s.t.Helper()
	waitfor.Condition(s.t, "all pods have joined", func() bool {
		pods, err := c.Pods(ctx)
		return err == nil && len(pods) == len(s.pods)
	})
	s.waitHealthy()
}

// waitHealthy waits until the backend is healthy.
func (s *testEnv) waitHealthy() {
	s.t.Helper()
	waitfor.Success(s.t, "the backend is healthy", func() error { return s.backend.health(s.t.Context()) })
}

// finish ends the schedules, waits for all outcomes, stops the pods and reads the job records.
func (s *testEnv) finish() {
	s.t.Helper()
	s.waitHealthy()
	s.endJobs()
	s.backend.checkConsistency()
	if !s.backend.outlivesPods() {
		s.read()
	}
	for _, p := range s.pods {
		if p.Running() {
			p.Interrupt()
		} else {
			s.exited[p.Name] = time.Now()
		}
	}
	for _, p := range s.pods {
		p.Wait()
	}
	if s.backend.outlivesPods() {
		s.read()
	}
}

// all returns the current pods and the pods that they replaced.
func (s *testEnv) all() []*proctest.Pod { return slices.Concat(s.pods, s.past) }
