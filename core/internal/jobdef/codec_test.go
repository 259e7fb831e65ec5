package jobdef

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/content"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

func goldenSpec() (*Spec, string) {
	s := NewSpec(Job{
		ID: "digest", Handler: "mail", Payload: PayloadOf(content.RawJSON([]byte(`{"to":"<ann&bob>"}`))), Schedule: jobtype.Schedule(schedule.Every(5 * time.Second)),
		Overlap: jobtype.OverlapQueue, Misfire: jobtype.Misfire{Mode: jobtype.MisfireAll, Limit: 3}, Timeout: 90 * time.Second,
		NotBefore: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Revision: 4, Labels: map[string]string{"team": "ops"},
	}, 7)
	const text = `{"rev":7,"id":"digest","handler":"mail","payload":{"to":"<ann&bob>"},"schedule":"every 5s",` +
		`"overlap":"queue","misfire":{"mode":"all","limit":3},"not_before":"2026-01-02T03:04:05Z","revision":4,` +
		`"labels":{"team":"ops"},"timeout":"1m30s"}`
	s.size = len(text)
	return s, text
}

func TestSpecGolden(t *testing.T) {
	s, want := goldenSpec()
	b, err := EncodeSpec(s)
	if err != nil || string(b) != want {
		t.Errorf("encodeSpec: %v\n got %s\nwant %s", err, b, want)
	}
	got, err := DecodeSpec([]byte(want))
	if err != nil || !reflect.DeepEqual(got, s) {
		t.Errorf("decodeSpec: %v\n got %+v\nwant %+v", err, got, s)
	}
}

// TestSpecPayloads checks that both JSON and non-JSON payloads survive encoding and decoding.
func TestSpecPayloads(t *testing.T) {
	for _, payload := range []string{"", "\x00\xff", `{"a":[1,"<>&"]}`, `"\u2028"`, `{"$base64":"x"}`, "null x"} {
		s := NewSpec(Job{ID: "j", Schedule: jobtype.Schedule(schedule.Every(time.Second)), Payload: PayloadOf(content.Bytes([]byte(payload)))}, 1)
		b, err := EncodeSpec(s)
		if err != nil {
			t.Errorf("%q: %v", payload, err)
			continue
		}
		got, err := DecodeSpec(b)
		if err != nil || string(got.Payload.Bytes()) != payload {
			t.Errorf("%q came back from %s with %v", payload, b, err)
		}
	}
}

func TestSpecRefused(t *testing.T) {
	for _, c := range []struct{ in, want string }{
		{``, "cannot decode the job's definition: unexpected end of JSON input"},
		{`null`, "cannot decode the job's definition: id: the field is missing, at byte 4"},
		{`{"rev":"x","id":"a"}`, "rev"},
		{`{"rev":1,"id":"a"}`, "cannot decode the definition of job a: schedule: "},
		{`{"rev":1,"id":"a","schedule":"cron 0 9 * * * Mars/Olympus"}`, "Mars/Olympus"},
	} {
		_, err := DecodeSpec([]byte(c.in))
		if err == nil || !strings.Contains(err.Error(), c.want) || errors.Is(err, errs.ErrFormat) {
			t.Errorf("%s\n got %v\nwant %s", c.in, err, c.want)
		}
	}
	for _, in := range []string{
		`{"fmt":2,"rev":1,"id":"a","schedule":"every 5s"}`,
		`{"id":["other","type"],"schedule":"sometimes","fmt":2}`,
	} {
		if _, err := DecodeSpec([]byte(in)); !errors.Is(err, errs.ErrFormat) {
			t.Errorf("%s: got %v, want ErrFormat", in, err)
		}
	}
	if _, err := EncodeSpec(NewSpec(Job{ID: "a", Schedule: jobtype.Schedule(schedule.Every(time.Second)), Payload: PayloadOf(content.JSON(make(chan int)))}, 1)); err == nil {
		t.Error("a payload that cannot be encoded was encoded")
	}
}

// TestManualIsStored checks that a manual schedule is stored as a one-off at the maximum fire time,
// and is decoded as a manual schedule again.
func TestManualIsStored(t *testing.T) {
	s := NewSpec(Job{ID: "j", Schedule: jobtype.Schedule(schedule.Manual())}, 1)
	b, err := EncodeSpec(s)
	if want := `{"rev":1,"id":"j","schedule":"at 9999-12-31T23:59:59.999Z"}`; err != nil || string(b) != want {
		t.Errorf("%s, %v, want %s", b, err, want)
	}
	got, err := DecodeSpec(b)
	if err != nil || got.FireSchedule() != schedule.Manual() || !got.Equal(&s.Job) {
		t.Errorf("it is read as %v, %v", got, err)
	}
	if text, err := json.Marshal(got.Job); err != nil || string(text) != `{"id":"j","schedule":"manual"}` {
		t.Errorf("it is shown as %s, %v", text, err)
	}
}

// TestExcludedDatesAreStored checks that each definition stores its excluded dates, so that all
// pods use the same dates.
func TestExcludedDatesAreStored(t *testing.T) {
	off, err := schedule.MergeDays([]schedule.DayRange{{Day: schedule.DayOf(2026, 12, 24), Last: schedule.DayOf(2026, 12, 26)}, {Day: schedule.DayOf(2027, 1, 1)}})
	if err != nil {
		t.Fatal(err)
	}
	s := NewSpec(Job{ID: "j", DaysOff: []string{"de"}, Schedule: jobtype.Schedule(schedule.Every(time.Hour).Excluding(off))}, 1)
	b, err := EncodeSpec(s)
	if err != nil || !strings.Contains(string(b), `"off":["2026-12-24/2026-12-26","2027-01-01"]`) {
		t.Errorf("stored as %s, %v", b, err)
	}
	got, err := DecodeSpec(b)
	if err != nil || !got.Equal(&s.Job) {
		t.Errorf("read as %+v, %v", got, err)
	}
	if text, err := json.Marshal(got.Job); err != nil || string(text) != `{"id":"j","schedule":"every 1h","days_off":["de"]}` {
		t.Errorf("shown as %s, %v", text, err)
	}
	if _, err := DecodeSpec([]byte(`{"rev":1,"id":"j","schedule":"every 1h","off":["soon"]}`)); err == nil || !strings.Contains(err.Error(), "soon") {
		t.Errorf("damaged: %v", err)
	}
}

// TestHashRangeWrapsAround checks that an H range across midnight resolves normally and is stored
// in its resolved form.
func TestHashRangeWrapsAround(t *testing.T) {
	hours := map[int]int{}
	for i := range 200 {
		id := "job-" + string(rune('a'+i%26)) + string(rune('a'+i/26))
		job := Job{ID: id, Schedule: jobtype.Schedule(schedule.Cron("0 H(22-2) * * *", "UTC"))}
		if err := job.Validate(); err != nil {
			t.Fatal(err)
		}
		fire := job.FireSchedule().For(id).Next(time.Unix(0, 0))
		hours[fire.Hour()]++
		data, err := json.Marshal(job)
		if err != nil || strings.Contains(string(data), "H(") || !strings.Contains(string(data), job.FireSchedule().For(id).String()) {
			t.Fatalf("%s is stored as %s, %v", id, data, err)
		}
	}
	for _, hour := range []int{22, 23, 0, 1, 2} {
		if hours[hour] < 20 {
			t.Errorf("hour %d has %d of 200 jobs: %v", hour, hours[hour], hours)
		}
	}
	if len(hours) != 5 {
		t.Errorf("hours %v", hours)
	}
	for _, expr := range []string{"0 0 * * H(FRI-MON)", "0 0 * * H(7-2)", "H(50-10)/7 * * * *", "0 0 H(30-2) * *"} {
		if err := schedule.Cron(expr, "UTC").For("job").Err(); err != nil {
			t.Errorf("%s: %v", expr, err)
		}
	}
}

// TestStoredLegacyScheduleStillFires checks that a stored schedule keeps firing even if it would be
// rejected in a new definition.
func TestStoredLegacyScheduleStillFires(t *testing.T) {
	for expr, zone := range map[string]string{"0 12 * * ? *": "UTC", "0 9 * * *": "posix/Europe/Paris", "? H * * ? *": "localtime"} {
		text := "cron " + expr + " " + zone
		if _, err := schedule.Parse(text); err == nil {
			t.Errorf("%s is no error", text)
		}
		stored, err := DecodeSpec([]byte(`{"rev":1,"id":"job","schedule":"` + text + `"}`))
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if err := stored.Validate(); err != nil || stored.Next(1) == 0 || stored.FireSchedule().Words() == "" {
			t.Errorf("stored schedule %s stopped firing: %v", text, err)
		}
		again, err := EncodeSpec(stored)
		if err != nil {
			t.Errorf("%s: %v", text, err)
		}
		if back, err := DecodeSpec(again); err != nil || back.FireSchedule() != stored.FireSchedule() {
			t.Errorf("%s came back as %v, %v", text, back, err)
		}
	}
}

func FuzzDecodeSpec(f *testing.F) {
	_, text := goldenSpec()
	f.Add([]byte(text))
	f.Add([]byte(`{"rev":1,"id":"a","schedule":"at 2026-01-02T03:04:05Z","payload":{"$base64":"/w=="},"retry":{"max":2,"delay":"1s"}}`))
	f.Add([]byte(`{"fmt":2,"id":7}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := DecodeSpec(b)
		if err != nil {
			return
		}
		if s.size != len(b) {
			t.Fatalf("size %d of %d bytes", s.size, len(b))
		}
		out, err := EncodeSpec(s)
		if err != nil {
			t.Fatalf("%q cannot be written: %v", b, err)
		}
		again, err := DecodeSpec(out)
		if err != nil || again.Rev != s.Rev || !again.Equal(&s.Job) {
			t.Fatalf("%q\nbecame %q\nand %v", b, out, err)
		}
	})
}
