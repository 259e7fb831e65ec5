package faults_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/test/internal/runlog"
)

// fleetSlots is the number of handlers that a fleet can run at once.
const fleetSlots = 64

// A fleet is the set of pods on one backend. Like a service manager, it restarts a pod that exits.
type fleet struct {
	t       *testing.T
	bin     string
	dir     string
	name    string
	args    []string
	backend testBackend
	polled  *monitorTotals

	store  core.Store
	client *core.Scheduler

	pods      []*fleetPod
	processes []*process // every process that has run, including the current ones
}

// A fleetPod is the current process of one pod.
type fleetPod struct {
	*proctest.Pod

	process  *process
	reader   *runlog.Reader
	monitor  *monitor
	keepDown bool // a fault has killed the pod
	mayExit  bool // a fault has filled the pod's disk
}

func (n *nemesis) startFleet(name string, backend testBackend, pods int, args ...string) *fleet {
	n.t.Helper()
	f := &fleet{t: n.t, bin: n.bin, dir: n.t.TempDir(), name: name, backend: backend, polled: &n.polled, pods: make([]*fleetPod, pods)}
	f.args = append(args, "--evidence", f.dir, "--session-ttl", nemesisTTL.String(), "--concurrency", fmt.Sprint(fleetSlots/pods)) //nolint:gocritic // args is a fresh slice
	for i := range pods {
		f.start(i)
	}
	f.store = connect(n.t, backend)
	n.t.Cleanup(func() { _ = f.store.Close() }) // a client has no data to flush
	var err error
	if f.client, err = core.New(f.store, nil); err != nil {
		n.t.Fatal(err)
	}
	n.fleets = append(n.fleets, f)
	return f
}

// start starts a new process for pod i.
func (f *fleet) start(i int) {
	f.t.Helper()
	p := &process{name: fmt.Sprintf("%s-%d.%d", f.name, i, len(f.processes)), fleet: f.name}
	file, err := os.Create(filepath.Join(f.dir, p.name+".log"))
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { _ = file.Close() }) // the file is only read
	socket := filepath.Join(f.dir, p.name)
	pod := f.backend.start(i, f.bin, p.name, slices.Concat(f.args, []string{"--task-log", file.Name(), "--http-socket", socket}))
	f.pods[i] = &fleetPod{Pod: pod, process: p, reader: runlog.NewReader(file), monitor: startMonitor(f.t, p.name, socket, f.polled)}
	f.processes = append(f.processes, p)
}

// supervise reads the pods' logs and restarts the pods that have exited. A pod may exit by itself
// if it cannot reach the store when it starts, or if its disk is full.
func (f *fleet) supervise() {
	f.t.Helper()
	for i, p := range f.pods {
		running := p.Running()
		lines, err := p.reader.Next()
		if err != nil {
			f.t.Fatalf("log of %s: %v", p.Name, err)
		}
		p.process.lines = append(p.process.lines, lines...)
		switch {
		case running:
		case p.process.exited.IsZero():
			p.process.exited = time.Now()
			p.monitor.stop()
			if p.joined() && !p.mayExit {
				f.t.Errorf("%s exited by itself at %s", p.Name, clockTime(p.process.exited))
				p.Wait() // reports the exit code or the signal
			}
		case !p.keepDown && time.Since(p.process.exited) > time.Second:
			f.start(i)
		}
	}
}

// joined reports whether the process has opened a session.
func (p *fleetPod) joined() bool { return len(p.process.lines) > 0 }

// serving reports whether the process has joined and still runs, so that it accepts signals.
func (p *fleetPod) serving() bool { return p.joined() && p.Running() }

// impair records a fault of the process that lasts until undo is called.
func (p *fleetPod) impair(undo func()) func() bool {
	begin := time.Now()
	return then(func() {
		undo()
		p.process.impaired = append(p.process.impaired, period{begin, time.Now()})
	})
}

// kill ends the process, and keeps the pod down until keepDown is cleared.
func (p *fleetPod) kill() {
	p.keepDown = true
	if p.process.exited.IsZero() {
		p.process.exited = time.Now()
	}
	p.Kill()
	p.monitor.stop()
}
