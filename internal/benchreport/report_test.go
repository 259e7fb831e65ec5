package benchreport

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
)

// fileForTest returns figures of every part for two stores, plus one failed and one skipped run.
func fileForTest() *figure.File {
	f := &figure.File{
		Format: figure.Format, Made: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC),
		Machine: figure.Machine{Cores: 2, CPU: "A <B>", Memory: 8 << 30, OS: "linux/amd64", Kernel: "6.1", Go: "go1.26"},
	}
	for i, store := range []string{"redis", "raft, 3 voters"} {
		subject := figure.Subject{Name: "belfry", Version: "v1", Store: store, StoreIs: "it 7", Settings: []figure.Fact{{Name: "save", Value: ""}}}
		for _, p := range figure.Parts() {
			for _, jobs := range []int{100, 1000} {
				for repeat := range 2 {
					m := figure.Measures{}
					for _, info := range figure.Infos() {
						m[info.Measure] = 11 * float64(i+repeat+1)
					}
					f.Figures = append(f.Figures, figure.Figure{
						Subject: subject, Part: p, Repeat: repeat + 1, Measures: m,
						Workload: figure.Workload{Pods: 4, Jobs: jobs, EverySeconds: 1, Spread: p == figure.Jobs, WindowSeconds: 5},
					})
				}
			}
		}
	}
	f.Figures[0].Measures[figure.OthersCPU] = 100
	f.Figures[0].Notes = []string{"a <note>"}
	f.Figures = append(f.Figures,
		figure.Figure{Subject: figure.Subject{Name: "belfry", Store: "etcd"}, Part: figure.Base, Repeat: 1, Failed: "no server"},
		figure.Figure{Subject: figure.Subject{Name: "belfry", Store: "etcd"}, Part: figure.Jobs, Repeat: 1, LeftOut: "no time"})
	return f
}

func TestText(t *testing.T) {
	t.Parallel()
	var text bytes.Buffer
	if err := Of(fileForTest()).WriteText(&text); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"2 cores of A <B>, 8 GiB, linux/amd64, go1.26, 2026-01-02T03:04:05Z\n",
		"\nBase workload: 4 pods, 1000 jobs every 1s, all firing together, measured for\n  5s after 0s of warm-up\n",
		"\nRecovery from a frozen store: ",
		"  lateness p99  ",
		"16.5 ms (11-22)", // the first store, over two repeats
		"\nnote: belfry, etcd, base: failed: no server\n",
		"\nnote: belfry, redis, daily: a <note>\n",
		"\nnote: belfry, etcd, jobs: skipped: no time\n",
		"\nnote: in 1 of 98 runs other programs used more than 20% of the machine's CPU\n  (up to 50%), ",
	} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("%q is not in\n%s", want, &text)
		}
	}
}

func TestFiles(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "a", "b")
	d := Of(fileForTest())
	if err := d.WriteFiles(dir); err != nil {
		t.Fatal(err)
	}
	in, err := os.Open(filepath.Join(dir, "report.json"))
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	if f, err := figure.Read(in); err != nil || len(f.Figures) != len(d.File.Figures) {
		t.Errorf("report.json holds %+v, %v", f, err)
	}
	svg, err := os.ReadFile(filepath.Join(dir, "comparison.svg"))
	if err != nil {
		t.Fatal(err)
	}
	dec := xml.NewDecoder(bytes.NewReader(svg))
	for {
		if _, err := dec.Token(); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
	if err := d.WriteFiles(filepath.Join(dir, "report.json")); err == nil {
		t.Error("WriteFiles accepted a file as its directory")
	}
}

// TestOthers checks that another scheduler's figures get their own labels and that a different
// machine causes a note.
func TestOthers(t *testing.T) {
	t.Parallel()
	other := fileForTest()
	other.Machine.Cores = 64
	for i := range other.Figures {
		other.Figures[i].Subject.Name = "else"
	}
	var text bytes.Buffer
	d := Of(fileForTest(), other)
	if err := d.WriteText(&text); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(text.String(), "some results were measured on a different machine (64 cores") {
		t.Errorf("the report does not mention the different machine:\n%s", &text)
	}
	if a, b := d.label(figure.Subject{Name: "belfry", Store: "redis"}), d.label(figure.Subject{Name: "else", Store: "redis"}); a == b {
		t.Errorf("both are called %s", a)
	}
	if got := Of(fileForTest()).label(figure.Subject{Name: "belfry", Store: "redis"}); got != "redis" {
		t.Errorf("the only scheduler's store is called %s", got)
	}
}

// TestPicture checks that the summary chart lists belfry once per store, above the other
// schedulers, with throughput, lateness and CPU use.
func TestPicture(t *testing.T) {
	t.Parallel()
	f := fileForTest()
	w := figure.Workload{Pods: 4, Jobs: 100, EverySeconds: 1}
	cron := figure.Figure{
		Subject: figure.Subject{Name: "cron"}, Part: figure.Base, Workload: w, Repeat: 1,
		Measures: figure.Measures{figure.Expected: 200, figure.Missing: 1, figure.Duplicates: 30, figure.LateP99: 123.4, figure.PodsCPU: 0.25},
	}
	f.Figures = append([]figure.Figure{cron}, f.Figures...)
	text := Of(f).chart()
	for _, want := range []string{
		">belfry compared with other Go schedulers</text>", ">100 jobs due at once</text>", ">123, 0.5% missing, 15% twice</text>", ">250</text>", ">no store</tspan>",
		">not measured</text>", "Other programs used up to 50% of the machine",
		">17 (ahead)</text>", // median of the maximum throughput over two repeats; see fileForTest
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in the picture:\n%s", want, text)
		}
	}
	if n := strings.Count(text, ">redis</tspan>"); n != 2 || strings.Index(text, ">redis<") > strings.Index(text, ">cron<") {
		t.Errorf("redis appears in the chart %d times, want once for jobs and once for tasks, and first", n)
	}
	f.Figures = nil
	if svg := Of(f).chart(); !strings.Contains(svg, "No results for the base workload") {
		t.Errorf("chart without figures: %s", svg)
	}
}

func TestThreeDigits(t *testing.T) {
	t.Parallel()
	for v, want := range map[float64]float64{0: 0, 7.4: 7, 999: 999, 1234: 1230, 15_870: 15_900, 999_900: 1e6} {
		if got := threeDigits(v); got != want {
			t.Errorf("%v is shown as %v, want %v", v, got, want)
		}
	}
}

func TestLine(t *testing.T) {
	t.Parallel()
	for want, f := range map[string]figure.Figure{
		"failed: no server":                {Part: figure.Base, Failed: "no server"},
		"skipped: no time":                 {Part: figure.Base, LeftOut: "no time"},
		"lateness p99 0 ms, missing 3":     {Part: figure.Base, Measures: figure.Measures{figure.LateP99: 0, figure.Missing: 3, figure.Duplicates: 0}},
		"take-over 1.23 s, longest gap 20": {Part: figure.TakeOver, Measures: figure.Measures{figure.TakeOverMS: 1234, figure.GapMS: 20, figure.LateP99: 5}},
		"maximum throughput 5,000/s":       {Part: figure.Ceiling, Measures: figure.Measures{figure.CeilingRate: 5000}},
		"commit p50 1.00 ms":               {Part: figure.Limit, Measures: figure.Measures{figure.CommitP50: 0.9997}},
		"commit p50 999 µs":                {Part: figure.Limit, Measures: figure.Measures{figure.CommitP50: 0.9994}},
		"commit p50 250 µs":                {Part: figure.Limit, Measures: figure.Measures{figure.CommitP50: 0.25}},
	} {
		if got := Line(&f); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestNumber(t *testing.T) {
	t.Parallel()
	for v, want := range map[float64]string{
		0: "0", 3: "3", 1234567: "1,234,567", 123.4: "123", 12.34: "12.3", 1.234: "1.23", 0.5: "0.500", 0.01234: "0.0123", -1234: "-1,234", 999.9: "1,000",
	} {
		if got := number(v); got != want {
			t.Errorf("%v is shown as %s, want %s", v, got, want)
		}
	}
}
