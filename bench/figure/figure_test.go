package figure

import (
	"bytes"
	"errors"
	"maps"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

func fileForTest() *File {
	w := Workload{Pods: 4, Jobs: 1000, EverySeconds: 1, WindowSeconds: 5}
	return &File{
		Format: Format, Made: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Machine: Machine{Cores: 2, OS: "linux/amd64", Go: "go1.26"},
		Figures: []Figure{
			{
				Subject: Subject{Name: "belfry", Version: "v1", Store: "redis", StoreIs: "Redis 7", Settings: []Fact{{"appendonly", "no"}}},
				Part:    Base, Workload: w, Repeat: 1, Measures: Measures{LateP99: 5, Missing: 0},
			},
			{Subject: Subject{Name: "other"}, Part: Base, Workload: w, Repeat: 1, Failed: "no server", Notes: []string{"it was not there"}},
		},
	}
}

func TestFileRoundTrip(t *testing.T) {
	t.Parallel()
	var text bytes.Buffer
	want := fileForTest()
	if err := want.Write(&text); err != nil {
		t.Fatal(err)
	}
	got, err := Read(&text)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestReadRefuses(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(f *File){
		`format: "other/2" is not known; use belfry-figures/1`:       func(f *File) { f.Format = "other/2" },
		"figures[1].subject.name: the name is empty":                 func(f *File) { f.Figures[1].Subject.Name = "" },
		`figures[0].part: "speed" is not known`:                      func(f *File) { f.Figures[0].Part = "speed" },
		"figures[0].repeat: 0 is out of range":                       func(f *File) { f.Figures[0].Repeat = 0 },
		"figures[0].measures.lateness_p99: there is no such":         func(f *File) { f.Figures[0].Measures["lateness_p99"] = 1 },
		"figures[0].measures.missing: -1 is not a valid measurement": func(f *File) { f.Figures[0].Measures[Missing] = -1 },
	} {
		f := fileForTest()
		change(f)
		var text bytes.Buffer
		if err := f.Write(&text); err != nil {
			t.Fatal(err)
		}
		if _, err := Read(&text); !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	f := fileForTest()
	f.Figures[0].Measures[Missing] = math.Inf(1)
	if err := f.Validate(); !errors.Is(err, core.ErrInvalid) {
		t.Errorf("infinity: %v", err)
	}
	for _, text := range []string{"", "[]", `{"format":"belfry-figures/1","figure":[]}`} {
		if _, err := Read(strings.NewReader(text)); err == nil {
			t.Errorf("invalid input %q was accepted", text)
		}
	}
}

// TestBehind checks that each violation of the throughput criteria is reported.
func TestBehind(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]Measures{
		"":                              {LateMax: 1000},
		"1 duplicated":                  {Duplicates: 1},
		"2 missing":                     {Missing: 2},
		"3 unexpected":                  {Unexpected: 3},
		"4 fencing tokens out of order": {Disorder: 4},
		"no triggers were due":          {Expected: 0},
		"p99 is 50.0 ms":                {LateP99: 50},
		"1 duplicated, 2 missing":       {Duplicates: 1, Missing: 2},
	} {
		m := Measures{Expected: 10, LateP99: 49.9}
		maps.Copy(m, change)
		if got := strings.Join(m.Behind(), ", "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// TestNamesAreUnique checks that all parts and measures have distinct names.
func TestNamesAreUnique(t *testing.T) {
	t.Parallel()
	var names []string
	for _, p := range Parts() {
		names = append(names, string(p))
		if p.Title() == "" {
			t.Errorf("%s has no title", p)
		}
	}
	for _, i := range Infos() {
		names = append(names, string(i.Measure))
	}
	seen := map[string]bool{}
	for _, name := range names {
		if seen[name] {
			t.Errorf("%s is defined twice", name)
		}
		seen[name] = true
	}
	if _, ok := Describe("lateness"); ok {
		t.Error("Describe accepted an unknown measure")
	}
}
