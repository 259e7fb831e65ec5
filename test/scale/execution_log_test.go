//go:build linux

package scale_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"github.com/belfry-io/belfry/core"
)

type logConfig struct {
	Dir  string    `json:"dir"`
	Jobs int       `json:"jobs"`
	Fire time.Time `json:"fire"` // the only fire time that may run
}

// An executionLog records what handlers really ran. Its counters are in a file that all pods map
// into memory, so recording a run costs no system call and four bytes for each job.
type executionLog struct {
	logConfig

	total *atomic.Uint32  // all runs of the jobs
	stray *atomic.Uint32  // runs with a wrong fire time
	runs  []atomic.Uint32 // indexed by job
}

func openLog(c logConfig) (*executionLog, error) {
	f, err := os.OpenFile(filepath.Join(c.Dir, "counters"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	n := 2 + c.Jobs
	if err := f.Truncate(int64(4 * n)); err != nil {
		return nil, err
	}
	data, err := syscall.Mmap(int(f.Fd()), 0, 4*n, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return nil, err
	}
	counters := unsafe.Slice((*atomic.Uint32)(unsafe.Pointer(&data[0])), n)
	return &executionLog{logConfig: c, total: &counters[0], stray: &counters[1], runs: counters[2:]}, nil
}

func (l *executionLog) recordJob(_ context.Context, run core.Run) error {
	i, err := strconv.Atoi(strings.TrimPrefix(run.Job, jobPrefix))
	if err != nil {
		return err
	}
	if run.Fire.Equal(l.Fire) && !time.Now().Before(l.Fire.Add(-time.Second)) {
		l.runs[i].Add(1)
	} else {
		l.stray.Add(1)
	}
	l.total.Add(1)
	return nil
}

// check returns an error unless each job ran exactly once.
func (l *executionLog) check() error {
	lost, repeated, example := 0, 0, ""
	for i := range l.runs {
		switch n := l.runs[i].Load(); n {
		case 1:
			continue
		case 0:
			lost++
		default:
			repeated++
		}
		example = ", such as " + jobID(i)
	}
	if stray := l.stray.Load(); lost > 0 || repeated > 0 || stray > 0 {
		return fmt.Errorf("%d jobs did not run and %d ran more than once%s; %d runs had a wrong time", lost, repeated, example, stray)
	}
	return nil
}

// recordProbe appends the run's fire time and lateness to the probe's file.
func (l *executionLog) recordProbe(_ context.Context, run core.Run) error {
	late := time.Since(run.Fire)
	f, err := os.OpenFile(filepath.Join(l.Dir, run.Job), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = fmt.Fprintln(f, run.Fire.UnixNano(), late.Nanoseconds())
	return err
}

type probeRun struct {
	fire time.Time
	late time.Duration
}

// probeRuns returns the runs of a probe so far.
func (l *executionLog) probeRuns(id string) (runs []probeRun) {
	data, err := os.ReadFile(filepath.Join(l.Dir, id))
	if err != nil {
		return nil // the probe has not run yet
	}
	for line := range strings.Lines(string(data)) {
		var fire, late int64
		if _, err := fmt.Sscanln(line, &fire, &late); err == nil {
			runs = append(runs, probeRun{time.Unix(0, fire), time.Duration(late)})
		}
	}
	return runs
}
