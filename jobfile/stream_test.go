package jobfile

import (
	"bytes"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

func ignoreProgress(int) error { return nil }

// joinPages returns the stream's pages as one file.
func joinPages(s *Stream) (*File, error) {
	all := &File{Paused: map[string]core.Paused{}, Progress: map[string]core.Progress{}}
	for page, err := range s.Pages() {
		if err != nil {
			return nil, err
		}
		all.Name, all.Calendars, all.Jobs = page.Name, page.Calendars, append(all.Jobs, page.Jobs...)
		maps.Copy(all.Paused, page.Paused)
		maps.Copy(all.Progress, page.Progress)
	}
	return all, nil
}

func asJSON(f *File) string {
	var b strings.Builder
	err := f.Write(&b, JSON)
	return fmt.Sprint(b.String(), err)
}

// compareWithRead fails the test if reading text in chunks and as a whole give different results.
// It returns the number of chunks, or 0 if the text cannot be split.
func compareWithRead(t *testing.T, text string, size int) int {
	t.Helper()
	s := &Stream{file: "jobs", r: strings.NewReader(text), chunkSize: size, seed: maphash.MakeSeed()}
	err := s.validate(ignoreProgress)
	want, wantErr := Read("jobs", strings.NewReader(text))
	if unsplit, ok := errors.AsType[*splitError](err); ok && (!unsplit.final || wantErr != nil) {
		return 0
	}
	if err != nil || wantErr != nil {
		if got, want := problemSet(err), problemSet(wantErr); (err == nil) != (wantErr == nil) || len(want) < maxErrors && !maps.Equal(got, want) {
			t.Fatalf("%q: got the error %v, want %v", text, err, wantErr)
		}
		return len(s.chunks)
	}
	got, err := joinPages(s)
	if err != nil || asJSON(got) != asJSON(want) || s.Len != len(want.Jobs) {
		t.Fatalf("%q: got %+v and %v, want %+v", text, got, err, want)
	}
	return len(s.chunks)
}

func problemSet(err error) map[string]bool {
	set := map[string]bool{}
	for _, e := range unjoin(err) {
		set[e.Error()] = true
	}
	return set
}

// splitCases maps files to their number of chunks if each job is a chunk.
func splitCases() map[string]int {
	const a, b = `{"id": "a", "schedule": "every 1h"}`, `{"id": "b", "schedule": "manual", "payload": ["\"],", {"jobs": [1, 2]}]}`
	return map[string]int{
		"name: n\njobs: # all\n\n  - " + a + "\n# note\n  - id: b\n    schedule: manual\n    paused: true\ncalendars: [{name: c}]\n": 2,
		"x-d: &d {schedule: manual}\njobs:\n- {<<: *d, id: a}\n- <<: *d\n  id: b\n  payload: |+\n    - id: c\n\n- {<<: *d, id: c}":   3,
		a[1:len(a)-1] + "\n---\n- " + a + "\r\n- " + b + "\r\ufeff---\njobs:\n - {id: c, schedule: manual}\n":                        0,
		"id: c\nschedule: manual\n---\n- " + a + "\r\n- " + b + "\r\ufeff---\njobs:\n - {id: d, schedule: manual}\n":                 4,
		"x-d: &d {max: 1}\nnme: 1\njobs:\n- " + a + "\n- {id: b, schedul: x, labels: *d}\n\n- " + a + "\n":                           3,
		`{"name": 5, "x-jobs": [1, 2], "jobs": [` + "\n" + a + ",\n" + b + "," + a + "\n], \"z\": 1}":                                3,
		"[" + a + "," + b + "]":                                      2,
		"[" + a + ",]":                                               0,
		"[" + a + ",," + b + "]":                                     0,
		"jobs:\n- " + a + "\n- " + b + "\njobs: []\n":                0,
		"- &a " + a + "\n- {<<: *a, id: b}\n":                        0,
		"- {id: a, schedule: manual, payload: \"x\n- " + b + "\"}\n": 0,
		"x: &s manual\njobs:\n- {id: a, schedule: &s every 1h}\n- {id: b, schedule: *s}\n": 0,
	}
}

func TestSplit(t *testing.T) {
	t.Parallel()
	for text, want := range splitCases() {
		if got := compareWithRead(t, text, 1); got != want {
			t.Errorf("%q: got %d chunks, want %d", text, got, want)
		}
	}
}

func FuzzSplit(f *testing.F) {
	for text := range splitCases() {
		f.Add(text, uint8(0))
		f.Add(text, uint8(40))
	}
	f.Fuzz(func(t *testing.T, text string, size uint8) { compareWithRead(t, text, int(size)+1) })
}

// export writes n jobs with a Writer, and returns the text and the same jobs as a File.
func export(t *testing.T, format Format, n int, calendars []core.Calendar) ([]byte, *File) {
	t.Helper()
	var out bytes.Buffer
	w, file := NewWriter(&out, format), &File{Calendars: calendars, Paused: map[string]core.Paused{}}
	for i := range n {
		job := core.JobStatus{ID: fmt.Sprint("job/", i), Schedule: core.Every(time.Hour), Payload: core.JSON(strings.Repeat("x", 600))}
		if i%500 == 0 {
			job.Paused, file.Paused[job.ID] = &core.Paused{Reason: "audit"}, core.Paused{Reason: "audit"}
		}
		if file.Jobs = append(file.Jobs, job.Job); w.Add(&job) != nil {
			t.Fatal("cannot add a job")
		}
	}
	if err := w.Close(calendars); err != nil {
		t.Fatal(err)
	}
	return out.Bytes(), file
}

func TestExportRoundTrip(t *testing.T) {
	t.Parallel()
	for _, format := range []Format{YAML, JSON} {
		for n, calendars := range map[int][]core.Calendar{heldJobs: {{Name: "c"}}, heldJobs + 1: {{Name: "c"}}, heldJobs + 2: nil} {
			text, want := export(t, format, n, calendars)
			var whole bytes.Buffer
			if err := want.Write(&whole, format); err != nil || n <= heldJobs && !bytes.Equal(text, whole.Bytes()) {
				t.Errorf("%s: a small export differs from File.Write: %v", format, err)
			}
			s, err := OpenStream("jobs", bytes.NewReader(text), ignoreProgress)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := joinPages(s); err != nil || s.whole != nil || asJSON(got) != asJSON(want) || !s.MayContain("job/7") || s.MayContain("job/") {
				t.Errorf("%s, %d jobs: the stream differs from the export: %v", format, n, err)
			}
			copy(text, bytes.Replace(text, []byte("job/999"), []byte("JOB/999"), 1))
			if _, err := joinPages(s); err == nil || !strings.Contains(err.Error(), "changed after it was validated") {
				t.Errorf("%s: got %v for a changed file", format, err)
			}
		}
	}
}

func TestTruncatedExportIsRefused(t *testing.T) {
	t.Parallel()
	text, _ := export(t, YAML, heldJobs+1, nil)
	for _, job := range []string{"  - id: job/2\n", "  - id: job/1000\n"} {
		cut, _, _ := bytes.Cut(text, []byte(job))
		if _, err := OpenStream("jobs", bytes.NewReader(cut), ignoreProgress); !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), "incomplete export") {
			t.Errorf("cut before %q: got %v", job, err)
		}
	}
}

func TestFileThatCannotBeSplit(t *testing.T) {
	t.Parallel()
	text := "- &a {id: a, schedule: manual}\n#" + strings.Repeat(" ", smallFile) + "\n- {<<: *a, id: b}\n- {id: c, schedule: manual}\n"
	if s, err := OpenStream("jobs", strings.NewReader(text), ignoreProgress); err != nil || s.Len != 3 {
		t.Errorf("a file within MaxLength: %v", err)
	}
	text += "#" + strings.Repeat(" ", chunkSize) + "\n- {id: d, schedule: manual}\n#"
	text += strings.Repeat(" ", MaxLength+1-len(text))
	if _, err := OpenStream("jobs", strings.NewReader(text), ignoreProgress); !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), "define shared anchors once") {
		t.Errorf("a file beyond MaxLength: %v", err)
	}
}
