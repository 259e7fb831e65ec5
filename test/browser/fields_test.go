package browser

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/testutil/fieldtest"
	"github.com/belfry-io/belfry/web"
)

func (v *visitor) definition(id string) string {
	v.t.Helper()
	j, err := v.s.Job(v.t.Context(), id)
	if err != nil {
		v.t.Fatal(err)
	}
	text, err := json.Marshal(j.Job)
	if err != nil {
		v.t.Fatal(err)
	}
	return string(text)
}

// TestRelease_FormHasEveryField checks that the form has an input for every job field, and that saving
// changes only the edited fields.
func TestRelease_FormHasEveryField(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	if _, err := v.s.PutCalendar(t.Context(), core.Calendar{Name: "de", Days: []core.DayOff{{Day: core.DayOf(2190, time.January, 1)}}}); err != nil {
		t.Fatal(err)
	}
	v.put(fieldtest.Decode[core.Job](t, fieldtest.Compatible()...), hourly("b", "work"), hourly("c c", "work"))
	before := v.definition("all")
	v.do("edit it", desktop(), navigate(v.base+"#/edit/all"), see("At 02:00"))
	for _, f := range jobfield.All(jobfield.Jobs) {
		name := f.Name
		if name == "id" {
			continue // the ID cannot be edited
		}
		if !evaluate[bool](v, fmt.Sprintf(`!!document.getElementById("f-" + %q)?.labels.length`, name)) {
			t.Errorf("the form has no field for %s", name)
		}
		if name != "every_pod" && !strings.HasPrefix(name, "requires") && evaluate[string](v, fmt.Sprintf(`document.getElementById("f-" + %q)?.value ?? ""`, name)) == "" {
			t.Errorf("the field of %s is empty", name)
		}
	}
	v.do("save it as it is", click("form.edit .main"), see("Saved all"), see("Definition"))
	if now := v.definition("all"); now != before {
		t.Errorf("nothing was changed, but\n%s\nbecame\n%s", before, now)
	}
	v.do("edit it again", clearToasts(), navigate(v.base+"#/edit/all"), see("At 02:00"))
	v.fillAndSubmit("retry.max", "3", "on_end", " b , c c,", "labels", "tier=1", "on_success", "", "not_after", "2180-01-01T00:00")
	v.do("it is saved", see("Saved all"), see("Definition"))
	want := strings.NewReplacer(`"max":2`, `"max":3`, `"on_end":["c c"]`, `"on_end":["b","c c"]`, `"on_success":["b"],`, ``, `2190-01-01`, `2180-01-01`,
		`{"team":"a, b=c","tier":""}`, `{"tier":"1"}`).Replace(before)
	if now := v.definition("all"); now != want {
		t.Errorf("after the changes:\n%s\nwant\n%s", now, want)
	}
	v.checkScriptErrors()
}

// TestRelease_FormCompletesNames checks the suggestions for jobs, groups and calendars, including after a
// comma.
func TestRelease_FormCompletesNames(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	if _, err := v.s.PutCalendar(t.Context(), core.Calendar{Name: "de", Days: []core.DayOff{{Day: core.DayOf(2190, time.January, 1)}}}); err != nil {
		t.Fatal(err)
	}
	limited := hourly("mail/digest", "work")
	limited.Group, limited.GroupLimit = "smtp", 3
	v.put(limited, hourly("mail/bounces", "work"))
	v.do("a new job on a phone", chromedp.EmulateViewport(390, 844, chromedp.EmulateMobile), navigate(v.base+"#/new"), see("Action"))
	offers := func(field string) string {
		return fmt.Sprintf(`[...document.getElementById("f-%s").list.options].map(o => o.value).join("|")`, field)
	}
	v.do("jobs", typeIn("#f-on_failure", "mail/bounces, dig"), wait(offers("on_failure")+` === "mail/bounces, mail/digest"`))
	v.do("calendars", wait(offers("days_off")+` === "de"`))
	v.do("a group brings its limit", typeIn("#f-group", "smtp"), wait(`document.getElementById("f-group_limit").value === "3"`))
	v.do("a calendar that is not there", typeIn("#f-id", "x"), typeIn("#f-schedule", "@daily"), typeIn("#f-days_off", "fr"), see("fr"), wait(`document.querySelector("[aria-invalid]")?.id === "f-days_off"`))
	v.checkScriptErrors()
}

func TestRelease_FormKeepsTheOptionsOfATask(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	task := core.Task{Handler: "work", ID: "1", At: time.Now().Add(time.Hour), Group: "g", Ordered: true, Discard: true}
	task.Deadline = task.At.Add(time.Hour).Truncate(time.Second)
	if _, err := v.s.Enqueue(t.Context(), task); err != nil {
		t.Fatal(err)
	}
	v.do("edit it", desktop(), navigate(v.base+"#/edit/work,1"), see("Schedule"))
	v.fillAndSubmit("retry.max", "3")
	v.do("it is saved", see("Saved work~1"))
	if job, err := v.s.Job(t.Context(), "work~1"); err != nil || !job.Ordered || !job.Discard || !job.Deadline.Equal(task.Deadline) || job.Retry.Max != 3 {
		t.Errorf("got %+v, %v", job.Job, err)
	}
}
