package bench

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// measure records the resource use of the pods and the server during a window. It returns when the
// window ends.
func (r *run) measure(ctx context.Context, m *measured) error {
	local := span{From: m.From.Add(-r.offset.by), To: m.To.Add(-r.offset.by)}
	reading, cancel := context.WithCancel(ctx)
	defer cancel()
	server := make(chan error, 1)
	go func() {
		var err error
		m.server, m.machine, err = readServer(reading, r.target.meter(), local)
		server <- err
	}()
	most := r.maxLate()
	responses, err := r.fleet.callAll(ctx, func(int) request { return request{Measure: &local, Late: most} })
	if err == nil && most != nil && r.trialFailed(responses) {
		cancel()
		<-server //nolint:errcheck // the reading was cancelled
		return errors.Join(errTrialFailed, r.fleet.kill())
	}
	if err := errors.Join(err, <-server); err != nil {
		return err
	}
	for _, a := range responses {
		if a.Measure == nil {
			return errors.New("a child process of the benchmark did not report its resource usage")
		}
		m.hosts = append(m.hosts, *a.Measure)
	}
	m.memory = r.fleet.maxMemory("RssAnon")
	return nil
}

// maxLate returns the number of late starts above which the run is aborted. It returns nil if the
// run is not a throughput trial, or if a clock offset prevents the hosts from judging lateness.
func (r *run) maxLate() *int {
	if !r.trial || r.offset.correction() != 0 {
		return nil
	}
	return new(r.w.maxLate())
}

// trialFailed reports whether the responses show that the trial cannot pass.
func (r *run) trialFailed(responses []response) bool {
	timed := 0
	for _, a := range responses {
		if a.Measure == nil {
			return false // measure reports this as an error
		}
		if a.Measure.Lost {
			return true
		}
		timed += a.Measure.Timed
	}
	return timed < r.w.minOnTime()
}

// readServer returns the server's usage and the machine's CPU seconds during a window. Each result
// is nil if it is not available.
func readServer(ctx context.Context, m Meter, window span) (server *Reading, machine *float64, err error) {
	var readings [2]Reading
	var busy [2]float64
	available := true
	for i, at := range []time.Time{window.From, window.To} {
		if err := wait(ctx, time.Until(at)); err != nil {
			return nil, nil, err
		}
		var ok bool
		busy[i], ok = machineCPU()
		available = available && ok
		if readings[i], err = readMeter(ctx, m); err != nil {
			return nil, nil, err
		}
	}
	if available {
		machine = new(busy[1] - busy[0])
	}
	if m != nil {
		server = new(readings[1].minus(readings[0]))
	}
	return server, machine, nil
}

// othersCPU returns the CPU seconds that other programs on the machine used during the window. It
// returns nil if their time cannot be separated from that of the pods and the store.
func (r *run) othersCPU(m *measured) *float64 {
	if m.machine == nil {
		return nil
	}
	own := 0.0
	switch r.target.(type) {
	case *startedTarget, peerTarget:
		if m.server == nil {
			return nil
		}
		own = m.server.CPU
	case *raftTarget:
	default:
		if !isMemory(r.target.address()) {
			return nil // the server may or may not be on this machine
		}
	}
	for _, h := range m.hosts {
		if !h.Known {
			return nil
		}
		own += h.CPU
	}
	return new(max(*m.machine-own, 0))
}

// storeUsage returns the resources that the store uses while do runs, and that period.
func (r *run) storeUsage(ctx context.Context, do func() error) (Reading, span, error) {
	before, err := r.readStore(ctx)
	if err != nil {
		return Reading{}, span{}, err
	}
	from := time.Now()
	if err := do(); err != nil {
		return Reading{}, span{}, err
	}
	after, err := r.readStore(ctx)
	return after.minus(before), span{From: from, To: time.Now()}, err
}

// readStore returns the store's counters. Raft has no server to report them, so they come from the
// members' processes and from the proxies in front of the members. They are zero without proxies.
func (r *run) readStore(ctx context.Context) (Reading, error) {
	cluster, embedded := r.target.(*raftTarget)
	if !embedded {
		return readMeter(ctx, r.target.meter())
	}
	var total Reading
	for i, proxy := range cluster.proxies {
		a, err := r.fleet.procs[i].call(ctx, request{CPU: true})
		if err != nil {
			return Reading{}, fmt.Errorf("cannot read the CPU time of a Raft member: %w", err)
		}
		total.CPU += a.CPU
		total.BytesOut += proxy.ReplyBytes()
	}
	return total, nil
}
