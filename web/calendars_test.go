package web

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestCalendars checks that a calendar can be created from a file or from JSON, that its dates
// apply to its jobs, and that concurrent edits do not overwrite each other.
func TestCalendars(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{User: func(r *http.Request) (string, bool) { return "ann", r.Header.Get("X") != "reader" }})
		const de = "/api/v1/calendars/team~de"
		list := "\ufeff2000-01-03 Bank holiday\r\n2000-01-05..2000-01-07 Closed\r\n1999-12-25\r\n"
		if dry := b.read("PUT", de+"?dry_run=true", list); dry["ahead"] != 2.0 || dry["created"] != nil || fmt.Sprint(dry["next"]) !=
			"[map[day:2000-01-03 name:Bank holiday] map[day:2000-01-05 last:2000-01-07 name:Closed]]" {
			t.Errorf("dry run: %v", dry)
		}
		if got := b.read("GET", "/api/v1/calendars", "")["calendars"].([]any); len(got) != 0 {
			t.Errorf("a dry run has stored %v", got)
		}
		created := b.send("PUT", de, list, "If-None-Match", "*")
		if created.Code != http.StatusCreated || created.Header().Get("Location") != "./team~de" {
			t.Fatalf("create: %d %v %s", created.Code, created.Header(), created.Body)
		}
		read := b.send("GET", de, "")
		tag := read.Header().Get("ETag")
		if tag == "" || tag != created.Header().Get("ETag") || !strings.Contains(read.Body.String(), `"name":"team/de"`) {
			t.Errorf("read: %s %s, created: %s", tag, read.Body, created.Header().Get("ETag"))
		}
		job := hourly("a", "work")
		job.Schedule, job.DaysOff = core.Cron("0 12 * * *", "UTC"), []string{"team/de"}
		b.put(job)
		changed := b.read("PUT", de, `{"days": [{"day": "2000-01-04"}, {"day": "2000-01-02", "name": "Sunday"}]}`, "If-Match", tag)
		if changed["jobs"] != 1.0 {
			t.Errorf("the new dates were applied to %v jobs", changed["jobs"])
		}
		if w := b.send("PUT", de, list, "If-Match", tag); w.Code != http.StatusPreconditionFailed || !strings.Contains(w.Body.String(), "problem:changed") {
			t.Errorf("PUT with a stale ETag: %d %s", w.Code, w.Body)
		}
		for _, c := range []struct {
			method, header, value string
			status                int
		}{{"PUT", "If-None-Match", "*", 412}, {"PUT", "X", "reader", 403}, {"DELETE", "X", "reader", 403}, {"DELETE", "If-Match", tag, 412}, {"DELETE", "", "", 422}} {
			if w := b.send(c.method, de, list, c.header, c.value); w.Code != c.status {
				t.Errorf("%s with %s %s: %d %s, want %d", c.method, c.header, c.value, w.Code, w.Body, c.status)
			}
		}
		b.read("DELETE", "/api/v1/jobs/a", "")
		b.read("DELETE", de, "")
		if w := b.send("GET", de, ""); w.Code != http.StatusNotFound {
			t.Errorf("GET after DELETE: %d %s", w.Code, w.Body)
		}
		if log := b.logged.String(); !strings.Contains(log, `did="PUT /calendars/{name}" calendar=team/de user=ann`) {
			t.Errorf("the log:\n%s", log)
		}
	})
}

func TestCalendarFilterAndEmptyInput(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		const table = "Date,Name,Type\n2000-05-01,May Day,Public\n2000-10-31,Halloween,Observance\n"
		b.shows("PUT", "calendars/us", table, "observances and working days are left out", true)
		b.shows("PUT", "calendars/us?exclude=observance", table, "Halloween", false)
		for query, body := range map[string]string{"": "", "include=typo": table, "zone=Mars": table, "exclude=a": `{"days":[]}`} {
			if w := b.send("PUT", "/api/v1/calendars/us?"+query, body); w.Code != http.StatusUnprocessableEntity {
				t.Errorf("%q: status %d", query, w.Code)
			}
		}
		b.shows("GET", "calendars/us", "", "May Day", true)
		b.read("PUT", "/api/v1/calendars/us?allow_empty=true", "")
		b.shows("GET", "calendars/us", "", "May Day", false)
	})
}

func TestBackfillPreviewStopsWithItsRequest(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var a backfillResponse
	a.preview(ctx, &core.JobStatus{Job: hourly("a", "work")}, &backfillBody{From: time.Unix(1e9, 0), To: time.Unix(2e9, 0)})
	if a.Count > 0 {
		t.Errorf("counted %d fire times after the request ended", a.Count)
	}
}

// TestCalendarErrors checks that every error names the field or the line of the file.
func TestCalendarErrors(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		many := strings.Repeat("2000-01-01\n", maxBody/11+1)
		for _, c := range []struct {
			path, body string
			status     int
			says       string
		}{
			{"de", "2000-01-01\ntomorrow", 422, `"field":"body"|line 2|"remedy":"`},
			{"de", "", 422, `contains no dates`},
			{"de", "BEGIN:VCALENDAR\nBEGIN:VEVENT\nUID:1\nDTSTAMP:20000101T000000Z\nDTSTART:20000101T100000Z\nDTEND:20000101T110000Z\nSUMMARY:Standup\nEND:VEVENT\nEND:VCALENDAR\n", 422, `1 event`},
			{"de", `{}`, 422, `"field":"days"`},
			{"de", `{"days": [{"day": "tomorrow"}]}`, 422, `"field":"days[0].day"|2026-12-25`},
			{"de", `{"days": [{"day": "2000-01-02", "last": "2000-01-01"}]}`, 422, `"field":"days[0]"|swap`},
			{"de", `{"days": [], "name": "fr"}`, 422, `"field":"name"`},
			{"de", `{"day": []}`, 422, `"field":"day"`},
			{"d%20e", "2000-01-01", 422, `"field":"name"`},
			{"de?dry_run=perhaps", "2000-01-01", 422, `"field":"dry_run"`},
			{"de", many, 413, `too-long`},
		} {
			w := b.send("PUT", "/api/v1/calendars/"+c.path, c.body)
			if w.Code != c.status || w.Header().Get("Content-Type") != "application/problem+json" {
				t.Errorf("%s %.60q: %d, want %d: %s", c.path, c.body, w.Code, c.status, w.Body)
			}
			for part := range strings.SplitSeq(c.says, "|") {
				if !strings.Contains(w.Body.String(), part) {
					t.Errorf("%s %.60q: %q is not in %s", c.path, c.body, part, w.Body)
				}
			}
		}
		if w := b.send("DELETE", "/api/v1/calendars/none", ""); w.Code != http.StatusNotFound {
			t.Errorf("DELETE of a missing calendar: %d", w.Code)
		}
	})
}

// TestExcludedDatesAreShown checks that excluded dates appear among a job's next fire times, in the
// schedule preview and in the timeline.
func TestExcludedDatesAreShown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.read("PUT", "/api/v1/calendars/de", "2000-01-01 New Year\n2000-01-03 Monday")
		night, steady := hourly("night", "work"), hourly("steady", "work")
		night.Schedule, night.DaysOff = core.Cron("0 20 * * *", "Europe/Berlin"), []string{"de"}
		steady.Schedule, steady.DaysOff = core.Every(5*time.Minute), []string{"de"}
		b.put(night, steady, hourly("other", "work"))
		time.Sleep(time.Second)
		j := b.read("GET", "/api/v1/jobs/night", "")
		off := j["off"].([]any)
		if len(off) != 2 || off[0].(map[string]any)["utc"] != "2000-01-01T19:00:00Z" || off[1].(map[string]any)["note"] != "Monday" {
			t.Errorf("days off: %v", off)
		}
		if first := j["ahead"].([]any)[0].(map[string]any)["utc"]; first != "2000-01-02T19:00:00Z" {
			t.Errorf("the next fire time is %v", first)
		}
		p := b.read("GET", "/api/v1/schedules/preview?text=0+20+*+*+*&zone=Europe/Berlin&days_off=de,", "")
		if fmt.Sprint(p["off"]) != fmt.Sprint(off) || fmt.Sprint(p["fires"]) != fmt.Sprint(j["ahead"]) {
			t.Errorf("the preview says %v and %v, the job %v and %v", p["fires"], p["off"], j["ahead"], off)
		}
		if w := b.send("GET", "/api/v1/schedules/preview?text=@daily&days_off=fr", ""); w.Code != 422 || !strings.Contains(w.Body.String(), `"field":"days_off"`) {
			t.Errorf("a preview without its calendar: %d %s", w.Code, w.Body)
		}
		day := b.read("GET", "/api/v1/day", "")
		excluded := day["off"].([]any)
		if len(excluded) != 1 || excluded[0].(map[string]any)["name"] != "New Year" || excluded[0].(map[string]any)["jobs"] != 1.0 {
			t.Errorf("the day: %v", excluded)
		}
	})
}

func TestCalendarBefore1970(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		const path = "/api/v1/calendars/old"
		put := b.read("PUT", path, "1969-12-25 Christmas\n2000-12-25 Christmas\n")
		if put["ahead"] != 1.0 || !strings.Contains(fmt.Sprint(put["warnings"]), "before 1970 are left out") {
			t.Errorf("a file: %v", put)
		}
		w := b.send("PUT", path, `{"days": [{"day": "1969-12-31"}]}`)
		if w.Code != http.StatusUnprocessableEntity || !strings.Contains(w.Body.String(), "is before 1970") {
			t.Errorf("JSON: %d %s", w.Code, w.Body)
		}
	})
}
