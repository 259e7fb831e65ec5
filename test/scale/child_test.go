//go:build linux

package scale_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"runtime"
	"runtime/pprof"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/backend/redis"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// childEnv holds a childConfig in JSON. It turns the test binary into a Raft member or a pod.
const childEnv = "SCALE_CHILD"

type childConfig struct {
	Name    string    `json:"name"`
	URL     string    `json:"url"`
	Queues  []string  `json:"queues"`
	Log     logConfig `json:"log"`
	Profile string    `json:"profile"` // file for a CPU profile

	SessionTTL time.Duration `json:"session_ttl"` // 0 selects the default
}

func TestMain(m *testing.M) {
	redis.Quiet()
	if text := os.Getenv(childEnv); text != "" {
		if err := serve(text); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	defineFlags()
	m.Run()
}

// serve opens the store and then responds to each line on standard input with a number. The command
// "heap" returns the live heap in bytes, "run" starts the pod, and "stop" drains the pod. The
// commands "profile" and "end profile" start and end a CPU profile.
func serve(text string) error {
	var c childConfig
	if err := json.Unmarshal([]byte(text), &c); err != nil {
		return err
	}
	slog.SetLogLoggerLevel(slog.LevelWarn)
	s, err := all.Openers().Open(context.Background(), c.URL)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	done := make(chan error, 1)
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		var stats runtime.MemStats
		switch in.Text() {
		case "heap":
			runtime.GC()
			runtime.ReadMemStats(&stats)
		case "run":
			go func() { done <- runPod(ctx, s, &c) }()
		case "profile":
			if err := startProfile(c.Profile); err != nil {
				return err
			}
		case "end profile":
			pprof.StopCPUProfile()
		case "stop":
			cancel()
			if err := <-done; err != nil {
				return err
			}
		}
		fmt.Println(stats.HeapAlloc)
	}
	return nil
}

// startProfile leaves the file open until the process exits.
func startProfile(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	return pprof.StartCPUProfile(f)
}

func runPod(ctx context.Context, s core.Store, c *childConfig) error {
	log, err := openLog(c.Log)
	if err != nil {
		return err
	}
	pod, err := core.New(s, &core.Options{Name: c.Name, Queues: c.Queues, SessionTTL: c.SessionTTL})
	if err != nil {
		return err
	}
	pod.Handle(jobHandler, log.recordJob)
	pod.Handle(probeHandler, log.recordProbe)
	return pod.Run(ctx)
}

// A child is a process that runs serve.
type child struct {
	proctest.Process

	t    *testing.T
	name string
	in   io.Writer
	out  *bufio.Reader
}

func startChild(t *testing.T, c *childConfig) *child {
	t.Helper()
	self, err := os.Executable()
	must(t, err)
	text, err := json.Marshal(c)
	must(t, err)
	cmd := exec.Command(self)
	cmd.Env, cmd.Stderr = append(os.Environ(), childEnv+"="+string(text)), os.Stderr
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	p := &child{Process: proctest.NewProcess(t, c.Name), t: t, name: c.Name, in: in, out: bufio.NewReader(out)}
	must(t, p.Begin(cmd))
	t.Cleanup(p.Kill)
	return p
}

func (c *child) send(command string) {
	c.t.Helper()
	if _, err := fmt.Fprintln(c.in, command); err != nil {
		c.t.Fatalf("send %q to %s: %v", command, c.name, err)
	}
}

func (c *child) response() (n int) {
	c.t.Helper()
	if _, err := fmt.Fscanln(c.out, &n); err != nil {
		c.t.Fatalf("%s did not respond: %v", c.name, err)
	}
	return n
}

func (c *child) ask(command string) int {
	c.t.Helper()
	c.send(command)
	return c.response()
}
