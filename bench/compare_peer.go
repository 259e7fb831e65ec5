package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
)

// peerStopTimeout is how long the peers program may take to shut down after an interrupt.
const peerStopTimeout = 20 * time.Second

// peer runs a task on another scheduler by calling the peers program. That program uses [Ceiling]
// to find the maximum throughput.
func (v *comparisonRun) peer(ctx context.Context, t task) (figure.Figure, error) {
	args := peerArgs(t)
	if t.part == figure.Ceiling {
		end := comparisonSearchEnd()
		args = append(args, "-find-ceiling", "-within", fmt.Sprint(end.Within), "-trials", strconv.Itoa(end.Trials), "-jobs", strconv.Itoa(v.initialJobs(t)))
	}
	if t.part == figure.Tasks {
		args = append(args, "-tasks", strconv.Itoa(t.workload.Tasks))
	}
	if w := t.workload; w.TaskLoad != "" {
		args = append(args, "-task-workload", w.TaskLoad, "-task-timeout", w.TaskTimeout.String())
	}
	var out, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, t.system.Program, args...)
	cmd.Stdout, cmd.Stderr = &out, &stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // lets the program stop its server
	cmd.WaitDelay = peerStopTimeout
	f := v.emptyFigure(t)
	if err := cmd.Run(); err != nil {
		log := strings.TrimSpace(stderr.String())
		return f, fmt.Errorf("run %s: %w: %s", t.system.Name, err, log[strings.LastIndexByte(log, '\n')+1:])
	}
	file, err := figure.Read(&out)
	switch {
	case err != nil:
		return f, fmt.Errorf("run %s: %w", t.system.Name, err)
	case len(file.Figures) != 1:
		return f, errors.New("cannot measure " + t.system.Name + ": the \"bench/peers\" program did not write exactly one result")
	}
	got := file.Figures[0]
	v.subjects[t.system.Name] = got.Subject
	// Record the requested workload so that the figures are grouped together. The actual workload
	// can differ: some schedulers run only one pod, and each search starts from its own job count.
	asked := t.workload.Info()
	asked.PayloadBytes = got.Workload.PayloadBytes
	got.Repeat, got.Workload = t.repeat, asked
	return got, nil
}

// peerArgs returns the command-line arguments for the program in bench/peers.
func peerArgs(t task) []string {
	w := t.workload
	return []string{
		"-peer", t.system.Name, "-pods", strconv.Itoa(w.Pods), "-jobs", strconv.Itoa(w.Jobs), "-every", w.Every.String(), "-arrival", w.Info().Arrival(),
		"-for", w.Window.String(), "-warmup", w.Warmup.String(), "-handler-time", w.Handler.String(), "-concurrency", strconv.Itoa(w.Concurrency),
		"-output", "json",
	}
}
