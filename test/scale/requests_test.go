//go:build linux

package scale_test

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

const (
	failingJob  = "zz-broken" // sorts after all other jobs
	failingPath = "/api/v1/jobs?limit=50&q=is:failing"
	podTargetMB = 150
)

// A dashboard is a pod of the belfry binary that serves HTTP and sends notifications.
type dashboard struct {
	*bench

	addr       string
	notifyFile string
	pod        *proctest.Pod
	countedAt  time.Time                 // when the counts were first seen to be complete
	peak       int                       // highest peak RSS of the pods that have stopped
	notified   atomic.Pointer[time.Time] // first notification about failingJob
}

func (b *bench) requests() {
	d := &dashboard{bench: b, addr: proctest.QuietAddr(b.t), notifyFile: filepath.Join(b.t.TempDir(), "notify.yaml")}
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, err := io.ReadAll(r.Body); err == nil && bytes.Contains(body, []byte(failingJob)) {
			d.notified.CompareAndSwap(nil, new(time.Now()))
		}
	}))
	defer receiver.Close()
	must(b.t, os.WriteFile(d.notifyFile, []byte("receivers:\n  - type: slack\n    url: "+receiver.URL+"\n"), 0o600))

	began := time.Now()
	counted := d.timeRequests()
	if !counted && b.count > 0 {
		err := poll(b.count, 500*time.Millisecond, d.counted)
		b.duration("first census, from the first pod start", cmp.Or(d.countedAt, time.Now()).Sub(began), 0, err)
		if err == nil {
			d.timeRequests()
		}
	}
	if b.notify > 0 {
		d.timeFailure()
	}
	if b.idle > 0 {
		before := cpuTime(b.t, d.pod.Pid())
		time.Sleep(b.idle) // the measurement window
		b.add("idle CPU of the pod", 100*(cpuTime(b.t, d.pod.Pid())-before).Seconds()/b.idle.Seconds(), "%", 2, nil)
	}
	d.stop()
	b.memory("peak RSS of the pod", d.peak, podTargetMB)
}

func (d *dashboard) restart() {
	d.stop()
	d.pod = proctest.StartPod(d.t, d.belfry, "dashboard", "--backend", d.store.url, "--http", d.addr, "--notify-file", d.notifyFile)
	waitfor.Success(d.t, "the pod is ready", func() error {
		if !d.pod.Running() {
			d.t.Fatal("the pod has exited")
		}
		_, err := d.get("/readyz")
		return err
	})
}

func (d *dashboard) stop() {
	if d.pod != nil {
		d.peak = max(d.peak, peakRSS(d.pod.Pid()))
		d.pod.Interrupt()
		d.pod.Exit(0, waitfor.Limit)
	}
}

// counted reports whether the job counts are complete.
func (d *dashboard) counted() bool {
	s, err := admin.New(d.client).Survey(d.t.Context(), admin.SurveyQuery{})
	if d.countedAt.IsZero() && err == nil && (s.Census == nil || !s.Census.Counted.IsZero()) {
		d.countedAt = time.Now()
	}
	return !d.countedAt.IsZero()
}

// timeRequests times each request on a new pod, and leaves the last pod running. It reports whether
// the job counts were complete for all requests.
func (d *dashboard) timeRequests() (complete bool) {
	counted := d.jobs < admin.MaxSurvey || !d.countedAt.IsZero()
	complete = counted
	label := func(name string) string {
		if counted {
			return name
		}
		return name + " (during the first census)"
	}
	for _, r := range []struct {
		name, path string
		target     time.Duration
		check      func(body string) error
	}{
		{"one job", "/api/v1/jobs/" + url.PathEscape(jobID(d.jobs/2)), 100 * time.Millisecond, contains(jobID(d.jobs / 2))},
		{"page of 50", "/api/v1/jobs?limit=50", 100 * time.Millisecond, contains(jobID(0))},
		{"overview", "/api/v1/overview", time.Second, contains(`"states"`)},
		{"failing jobs", failingPath, time.Second, contains(`"jobs"`)},
		{"/metrics", "/metrics", time.Second, func(body string) error { return d.checkMetrics(body, counted) }},
	} {
		d.restart()
		for _, kind := range []string{": first", ": warm"} {
			began := time.Now()
			body, err := d.get(r.path)
			took := time.Since(began)
			if err == nil {
				err = r.check(body)
			}
			d.duration(label(r.name+kind), took, r.target, err)
		}
		counted = counted || d.counted()
	}
	for _, name := range []string{"runs", "doctor"} {
		d.command(label("belfry "+name), time.Second, nil, d.store.url, name)
	}
	return complete
}

func contains(text string) func(string) error {
	return func(body string) error {
		if !strings.Contains(body, text) {
			return fmt.Errorf("the response lacks %s", text)
		}
		return nil
	}
}

// checkMetrics checks belfry_store_up and the number of jobs, which is a lower bound until counted.
func (d *dashboard) checkMetrics(body string, counted bool) error {
	if numberAfter(body, "\nbelfry_store_up ") != 1 {
		return errors.New("belfry_store_up is not 1")
	}
	jobs := 0
	for line := range strings.Lines(body) {
		if strings.HasPrefix(line, "belfry_jobs{") {
			n, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
			if err != nil {
				return err
			}
			jobs += int(n)
		}
	}
	if jobs > d.jobs+1 || counted && jobs < d.jobs { // the notifier adds one job of its own
		return fmt.Errorf("belfry_jobs counts %d jobs", jobs)
	}
	return nil
}

// timeFailure adds a job that fails, and measures from the job's fire time.
func (d *dashboard) timeFailure() {
	fire := time.Now().Add(2 * time.Second).Truncate(time.Second)
	must(d.t, d.client.Put(d.t.Context(), core.Job{
		ID: failingJob, Handler: "exec", Payload: core.JSON(map[string][]string{"argv": {"false"}}), Schedule: daily(fire),
	}))
	err := poll(time.Until(fire)+d.notify, 200*time.Millisecond, func() bool {
		body, err := d.get(failingPath)
		return err == nil && strings.Contains(body, failingJob)
	})
	d.duration("failure visible in the API", time.Since(fire), 5*time.Second, err)
	err = poll(d.notify-time.Since(fire), 50*time.Millisecond, func() bool { return d.notified.Load() != nil })
	d.notified.CompareAndSwap(nil, new(time.Now()))
	d.duration("failure notified", d.notified.Load().Sub(fire), 30*time.Second, err)
	must(d.t, d.client.Delete(d.t.Context(), failingJob))
}

func (d *dashboard) get(path string) (string, error) {
	request, err := http.NewRequestWithContext(d.t.Context(), http.MethodGet, "http://"+d.addr+path, http.NoBody)
	if err != nil {
		return "", err
	}
	request.Close = true // the next request may go to a new pod
	response, err := (&http.Client{Timeout: waitfor.Limit}).Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return string(body), err
}

// poll calls ok until it returns true. It serves measurements whose limit is a flag of the benchmark.
// A timeout becomes a missed target in the report.
func poll(limit, interval time.Duration, ok func() bool) error {
	for deadline, tick := time.Now().Add(limit), time.Tick(interval); !ok(); <-tick {
		if time.Now().After(deadline) {
			return errors.New("timed out")
		}
	}
	return nil
}
