package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"time"
)

// killAfter is how long a process may take to exit after its standard input is closed.
const killAfter = 10 * time.Second

// A fleet is the set of host processes in a run.
type fleet struct {
	procs []*proc
}

// A proc is the parent's handle on a running host process.
type proc struct {
	pods      []int
	cmd       *exec.Cmd
	stdin     io.WriteCloser
	responses chan response // closed when the process closes its standard output
	killed    bool          // killed on purpose; receives no further requests
}

// launch starts the host processes and their pods, and returns each host's ready response. The
// processes exit when ctx is cancelled. The caller must end the fleet even if launch fails.
func (f *fleet) launch(ctx context.Context, command func(ctx context.Context) *exec.Cmd, requests []startRequest) ([]readyResponse, error) {
	for i := range requests {
		p, err := spawn(command(ctx), requests[i].Pods)
		if err != nil {
			return nil, err
		}
		f.procs = append(f.procs, p)
	}
	responses, err := f.callAll(ctx, func(i int) request { return request{Start: &requests[i]} })
	if err != nil {
		return nil, err
	}
	ready := make([]readyResponse, len(responses))
	for i, a := range responses {
		if a.Ready == nil {
			return nil, fmt.Errorf("%s: the process sent an unexpected response to the start request", f.procs[i].name())
		}
		ready[i] = *a.Ready
	}
	return ready, nil
}

func spawn(cmd *exec.Cmd, pods []int) (*proc, error) {
	p := &proc{pods: pods, cmd: cmd, responses: make(chan response, 1)}
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", p.name(), err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", p.name(), err)
	}
	p.stdin = in
	cmd.Cancel = in.Close
	cmd.WaitDelay = killAfter
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", p.name(), err)
	}
	go func() {
		defer close(p.responses)
		dec := json.NewDecoder(out)
		for {
			var a response
			if dec.Decode(&a) != nil {
				return
			}
			p.responses <- a
		}
	}()
	return p, nil
}

// name returns the names of the process's pods, separated by commas.
func (p *proc) name() string {
	names := make([]string, len(p.pods))
	for i, n := range p.pods {
		names[i] = podName(n)
	}
	return strings.Join(names, ",")
}

// call sends one request and waits for the response.
func (p *proc) call(ctx context.Context, o request) (response, error) {
	given := json.NewEncoder(p.stdin).Encode(o) // if the process has exited, prefer the error that it sent
	select {
	case <-ctx.Done():
		return response{}, fmt.Errorf("%s: stopped waiting for a response: %w", p.name(), ctx.Err())
	case a, ok := <-p.responses:
		switch {
		case !ok:
			return response{}, fmt.Errorf("%s: the process exited without responding", p.name())
		case a.Error != "":
			return response{}, fmt.Errorf("%s: %s", p.name(), a.Error)
		case given != nil:
			return response{}, fmt.Errorf("%s: cannot send a request to the process: %w", p.name(), given)
		}
		return a, nil
	}
}

// kill kills the process immediately.
func (p *proc) kill() error {
	p.killed = true
	if err := p.cmd.Process.Kill(); err != nil {
		return fmt.Errorf("kill %s: %w", p.name(), err)
	}
	return nil
}

// kill kills all processes immediately.
func (f *fleet) kill() error {
	var errs []error
	for _, p := range f.procs {
		errs = append(errs, p.kill())
	}
	return errors.Join(errs...)
}

// maxMemory returns the largest value of a memory field of /proc/PID/status among the pods, in bytes.
// It returns 0 if the system does not report the field or the pods share a process.
func (f *fleet) maxMemory(field string) int64 {
	most := int64(0)
	for _, p := range f.procs {
		if !p.killed && len(p.pods) == 1 {
			most = max(most, kilobytes(fieldOf(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid), field)))
		}
	}
	return most
}

// firstAlive returns the first process that has not been killed.
func (f *fleet) firstAlive() *proc {
	for _, p := range f.procs {
		if !p.killed {
			return p
		}
	}
	return f.procs[0]
}

// callAll sends a request to every live process concurrently and returns the responses.
func (f *fleet) callAll(ctx context.Context, of func(i int) request) ([]response, error) {
	responses := make([]response, len(f.procs))
	err := inParallel(len(f.procs), func(i int) (err error) {
		if p := f.procs[i]; !p.killed {
			responses[i], err = p.call(ctx, of(i))
		}
		return err
	})
	return responses, err
}

// end closes the standard input of every process and waits for the processes to exit. It kills any
// that are still running after killAfter. It returns the errors of processes that exited
// abnormally.
func (f *fleet) end() error {
	return inParallel(len(f.procs), func(i int) error { return f.procs[i].end() })
}

func (p *proc) end() error {
	_ = p.stdin.Close() // the process may already have exited
	kill := time.AfterFunc(killAfter, func() { _ = p.cmd.Process.Kill() })
	defer kill.Stop()
	for range p.responses { // all output must be read before calling Wait
	}
	if err := p.cmd.Wait(); err != nil && !p.killed {
		return fmt.Errorf("%s: %w", p.name(), err)
	}
	return nil
}
