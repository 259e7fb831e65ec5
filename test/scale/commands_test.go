//go:build linux

package scale_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

const commandTargetMB, transferTargetMB = 100, 200

// command runs the belfry binary and reports its time and peak memory. A nil stdout discards the output.
func (b *bench) command(name string, target time.Duration, stdout io.Writer, address string, args ...string) {
	ctx, cancel := context.WithTimeout(b.t.Context(), b.limit)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, b.belfry, append([]string{"--backend", address}, args...)...)
	cmd.Stdout, cmd.Stderr = stdout, &stderr
	began := time.Now()
	must(b.t, cmd.Start())
	peak := make(chan int)
	go func() {
		highest := 0
		for tick := time.Tick(2 * time.Millisecond); ctx.Err() == nil; <-tick {
			highest = max(highest, peakRSS(cmd.Process.Pid))
		}
		peak <- highest
	}()
	err := cmd.Wait()
	took := time.Since(began)
	cancel()
	if args[0] == "doctor" && cmd.ProcessState.ExitCode() == 1 && stderr.Len() == 0 {
		err = nil // the diagnosis is complete; Redis without persistence is a severe finding
	}
	if err != nil {
		err = fmt.Errorf("%w: %s", err, &stderr)
	}
	b.duration(name, took, target, err)
	limit := commandTargetMB
	if b.phase == "transfer" {
		limit = transferTargetMB
	}
	b.memory(name+": peak RSS", <-peak, float64(limit))
}

// stream lists and exports the jobs, and imports the export into a second, empty store.
func (b *bench) stream() {
	b.command("belfry job list", 0, nil, b.store.url, "job", "list")
	export, err := os.Create(filepath.Join(b.t.TempDir(), "jobs.yaml"))
	must(b.t, err)
	b.command("belfry job export", 0, export, b.store.url, "job", "export")
	must(b.t, export.Close())
	b.t.Run("import", func(t *testing.T) { // the second store stops when this subtest ends
		second := *b
		second.t = t
		target := startStore(t, b.config)
		second.command("belfry job import", 0, nil, target.url, "job", "import", export.Name())
		if _, err := newScheduler(t, target.client, nil).Job(t.Context(), jobID(b.jobs-1)); err != nil {
			b.add("last job after the import", 0, "jobs", 0, err)
		}
	})
}
