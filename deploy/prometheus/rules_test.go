// Package prometheus tests the alerts and the Grafana dashboard with a real Prometheus.
package prometheus

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

const (
	token = "0123456789abcdef"

	config = `global: {scrape_interval: 1s, evaluation_interval: 200ms}
rule_files: [alerts.yml]
scrape_configs:
  - job_name: belfry
    authorization: {credentials_file: token}
    static_configs: [{targets: [%q]}]
`
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	must(t, err)
	return string(data)
}

func run(t *testing.T, bin string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), bin, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %q: %v\n%s", bin, args, err, out)
	}
}

func TestRelease_AlertsFireAfterTheirWindows(t *testing.T) {
	t.Parallel()
	const cases = "testdata/alerts_test.yml"
	promtool := proctest.Find(t, "prometheus", "promtool")
	run(t, promtool, "check", "rules", "alerts.yml")
	run(t, promtool, "test", "rules", cases)
	for _, m := range regexp.MustCompile(`(?m)^ +- alert: (\w+)`).FindAllStringSubmatch(read(t, "alerts.yml"), -1) {
		if !strings.Contains(read(t, cases), `alertname="`+m[1]+`"`) {
			t.Errorf("%s has no case for %s", cases, m[1])
		}
	}
}

// A server is a Prometheus that scrapes one target and evaluates the unchanged alerts.
type server struct {
	t         *testing.T
	addr, dir string
}

func startPrometheus(t *testing.T, target string) *server {
	t.Helper()
	s := &server{t, proctest.QuietAddr(t), t.TempDir()}
	for name, text := range map[string]string{"config.yml": fmt.Sprintf(config, target), "alerts.yml": read(t, "alerts.yml"), "token": token} {
		must(t, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600))
	}
	cmd := exec.CommandContext(t.Context(), proctest.Find(t, "prometheus", "prometheus"),
		"--config.file=config.yml", "--storage.tsdb.path=data", "--web.listen-address="+s.addr, "--log.level=warn")
	cmd.Dir, cmd.Stderr = s.dir, t.Output()
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the test's context kills it
	return s
}

// await waits until a PromQL expression has a result.
func (s *server) await(expr string) {
	s.t.Helper()
	waitfor.Condition(s.t, expr+" has a result", func() bool {
		res, err := http.PostForm("http://"+s.addr+"/api/v1/query", url.Values{"query": {expr}})
		if err != nil {
			return false
		}
		defer res.Body.Close()
		var body struct {
			Error string `json:"error"`
			Data  struct {
				Result []any `json:"result"`
			} `json:"data"`
		}
		err = json.NewDecoder(res.Body).Decode(&body)
		if res.StatusCode == http.StatusBadRequest {
			s.t.Fatalf("%s: %s", expr, body.Error)
		}
		return err == nil && len(body.Data.Result) > 0
	})
}

// checkQueries requires data for every Grafana panel and for every metric that a file names.
func (s *server) checkQueries() {
	s.t.Helper()
	var dashboard struct {
		Panels []struct {
			Targets []struct {
				Expr string `json:"expr"`
			} `json:"targets"`
		} `json:"panels"`
	}
	text := read(s.t, "grafana.json")
	must(s.t, json.Unmarshal([]byte(text), &dashboard))
	if len(dashboard.Panels) < 10 {
		s.t.Errorf("only %d panels were read", len(dashboard.Panels))
	}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			s.await(strings.NewReplacer("$__rate_interval", "5m", "$job", "belfry").Replace(target.Expr))
		}
	}
	for _, name := range regexp.MustCompile(`belfry_\w+`).FindAllString(text+read(s.t, "alerts.yml"), -1) {
		if name != "belfry_job" { // a label
			s.await(name)
		}
	}
}

func TestRelease_PrometheusScrapesAPod(t *testing.T) {
	t.Parallel()
	target := proctest.QuietAddr(t)
	s := startPrometheus(t, target)
	bin, store := proctest.BuildBelfry(t), "--backend=redis://"+proctest.StartRedis(t, "--appendonly", "yes").Addr
	args := []string{store, "--http", target, "--http-job-metrics", "--http-read-token-file", filepath.Join(s.dir, "token")}
	pod := proctest.StartPod(t, bin, "first", args...)

	// The job succeeds once. After that its directory exists, and it fails.
	run(t, bin, "job", "add", store, "--schedule=manual", "--keep=1", "backup", "--", "mkdir", filepath.Join(s.dir, "once"))
	run(t, bin, "job", "run", store, "backup")
	const (
		success = `belfry_job_last_success_timestamp_seconds{belfry_job="backup"}`
		failed  = `belfry_fire_times_total{handler="exec",outcome="failed"}`
	)
	s.await(success)
	s.await(`absent(ALERTS)`)
	run(t, bin, "job", "run", store, "backup")
	s.await(`increase(` + failed + `[10m]) >= 1`)
	s.await(`ALERTS{alertname="BelfryJobsFailing"}`)
	s.checkQueries()

	pod.Kill()
	s.await(`ALERTS{alertname="BelfryDown"}`)
	proctest.StartPod(t, bin, "second", args...)
	s.await(failed + ` == 0`)
	run(t, bin, "job", "run", store, "backup")
	s.await(`increase(` + failed + `[10m]) >= 2`)
	s.await(`belfry_job_failures_total == 2 and belfry_job_failing == 1`)
	s.await(success + ` - min_over_time(` + success + `[10m]) < 0.005`) // the history stores milliseconds
}
