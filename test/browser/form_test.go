package browser

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/web"
)

// fillAndSubmit fills in fields, given as alternating names and values, and submits the form before
// any preview response can arrive.
func (v *visitor) fillAndSubmit(fields ...string) {
	v.t.Helper()
	v.do("the form is shown", wait(fmt.Sprintf(`!!document.getElementById("f-" + %q)`, fields[0])))
	var script strings.Builder
	for i := 0; i < len(fields); i += 2 {
		fmt.Fprintf(&script, `{ const e = document.getElementById("f-" + %q); e.value = %q; e.dispatchEvent(new Event("input", {bubbles: true})); }`, fields[i], fields[i+1])
	}
	evaluate[bool](v, script.String()+`document.querySelector("form.edit").requestSubmit(); true`)
}

func (v *visitor) stored(id string) (schedule, handler, payload string) {
	v.t.Helper()
	j, err := v.s.Job(v.t.Context(), id)
	if err != nil {
		v.t.Fatal(err)
	}
	return j.Schedule.String(), j.Handler, string(j.Payload.Bytes())
}

// TestRelease_FormSendsWhatIsTyped checks that the form saves the current schedule, not the one that was
// last previewed.
func TestRelease_FormSendsWhatIsTyped(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.do("a new job", desktop(), navigate(v.base+"#/new"), see("Action"))
	v.fillAndSubmit("schedule", "0 5 * * *", "zone", "Europe/Paris", "id", "nightly", "handler", "work")
	v.do("it is added", see("Added nightly"), see("Definition"))
	if got, _, _ := v.stored("nightly"); got != "cron 0 5 * * * Europe/Paris" {
		t.Errorf("added: %s", got)
	}
	// The job page also contains "At 05:00", so wait for the form first.
	v.do("edit it", click(`[href^="#/edit"]`), see("Edit nightly"), see("At 05:00"))
	v.fillAndSubmit("schedule", "0 6 * * *")
	v.do("it is saved", see("Saved nightly"), see("Definition"))
	if got, _, _ := v.stored("nightly"); got != "cron 0 6 * * * Europe/Paris" {
		t.Errorf("saved: %s", got)
	}
	v.do("edit it again", navigate(v.base+"#/edit/nightly"), see("At 06:00"))
	v.fillAndSubmit("zone", "Asia/Seoul", "payload", `{“a”: "“b”"}`)
	v.do("it is saved again", see("Asia/Seoul"), see("Definition"))
	if got, _, payload := v.stored("nightly"); got != "cron 0 6 * * * Asia/Seoul" || payload != `{"a":"“b”"}` {
		t.Errorf("saved again: %s %s", got, payload)
	}
	v.do("a schedule in English", navigate(v.base+"#/edit/nightly"), see("At 06:00"), typeIn("#f-schedule", "every night at 2:00"), see(`Write "0 2 * * *"`))
	v.checkScriptErrors()
}

// TestRelease_FormBuiltInHandlers checks that the command, URL and message fields are converted to the
// correct payloads.
func TestRelease_FormBuiltInHandlers(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{CheckJob: func(j *core.Job) error {
		if strings.Contains(string(j.Payload.Bytes()), "nonsense") {
			return &core.FieldError{Field: "payload.argv", Problem: "makes no sense; at all", Remedy: "write another"}
		}
		return nil
	}})
	v.do("a phone", chromedp.EmulateViewport(390, 844, chromedp.EmulateMobile))
	for i, c := range []struct{ does, field, text, payload string }{
		{"exec", "command", `pg_dump -f '/my backup/db' "app one"`, `{"argv":["pg_dump","-f","/my backup/db","app one"]}`},
		{"exec", "command", `ls | wc -l`, `{"argv":["ls | wc -l"],"shell":true}`},
		{"exec", "command", `echo “hi” —all`, `{"argv":["echo","hi","--all"]}`},
		{"http", "url", `https://example.com/a?b=c`, `{"url":"https://example.com/a?b=c"}`},
		{"log", "message", `it's ok`, `{"message":"it's ok"}`},
	} {
		id := fmt.Sprintf("job-%d", i)
		v.do("a new job", navigate("about:blank"), navigate(v.base+"#/new"), see("Action"), typeIn("#f-id", id),
			typeIn("#f-schedule", "0 2 * * *"), see("At 02:00"), typeIn("#f-does", c.does), typeIn("#f-"+c.field, c.text))
		if bottom := evaluate[float64](v, fmt.Sprintf(`document.getElementById("f-%s").getBoundingClientRect().bottom + scrollY`, c.field)); bottom > 844 {
			t.Errorf("the %s field ends %v pixels from the top, below the screen", c.field, bottom)
		}
		v.shot("phone-" + id)
		v.do("add it", click("form.edit .main"), see("Added "+id), see("Definition"))
		if _, handler, payload := v.stored(id); handler != c.does || payload != c.payload {
			t.Errorf("%s: %s %s, want %s", c.text, handler, payload, c.payload)
		}
	}
	v.do("it is shown as it was written", navigate(v.base+"#/edit/job-1"), wait(`document.getElementById("f-command")?.value === "ls | wc -l"`))
	v.do("an error is shown at its field", typeIn("#f-command", "nonsense"), click("form.edit .main"), see("Makes no sense; at all. Write another."))
	if at := evaluate[string](v, `document.querySelector("[aria-invalid]").id`); at != "f-command" {
		t.Errorf("the error is shown at %s", at)
	}
	v.checkScriptErrors()
}

// TestRelease_FailedRunIsRerun edits a failed job and reruns it, and checks that the page switches to the
// new run.
func TestRelease_FailedRunIsRerun(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	now, err := v.s.Now(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	v.put(core.Job{ID: "once", Handler: "flaky", Schedule: core.At(now.Add(time.Second))})
	v.do("it fails", desktop(), navigate(v.base+"#/"), see("once failed"), click(`.needs [href="#/edit/once"]`), see("Edit once"))
	v.do("change it", typeIn("#f-payload", `{"a": 1}`), click("form.edit .main"), see("no luck yet"), see("edited after this run"))
	v.do("run it again", click("[data-do=again]"), see("The handler receives the original fire time"), click("dialog .main"), closed, see("luck at last"))
	// Live output also contains "luck at last" but never has the note. Capture the page's text in
	// the task that first sees the outcome, so that no redraw can come in between.
	v.do("the new run has ended", wait(`document.querySelector(".why h2")?.textContent.includes("done") &&
		(window.afterRerun = document.body.innerText).includes("luck at last")`))
	if evaluate[bool](v, `afterRerun.includes("edited after this run")`) {
		t.Error("the page claims that the job was edited after the new run")
	}
	v.do("all is well", navigate(v.base+"#/"), see("No problems"), see("recovered"), wait(`!!document.querySelector(".lane .says[title^=failed]")`))
	v.checkScriptErrors()
}

// TestRelease_FormIgnoresLateResponse opens the form of job a and then the form of job b. The response for a
// arrives last, and must not replace the form of b.
func TestRelease_FormIgnoresLateResponse(t *testing.T) {
	t.Parallel()
	for name, deleted := range map[string]bool{"definition": false, "error": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := newVisitor(t, web.Options{})
			v.put(hourly("b", "work"))
			if !deleted {
				v.put(hourly("a", "work"))
			}
			v.do("the first page", desktop(), navigate(v.base+"#/jobs"), see("every hour"))
			evaluate[bool](v, `{
				const send = fetch;
				window.inFlight = 0;
				window.fetch = async (url, options) => {
					inFlight++;
					try {
						const response = await send(url, options), text = await response.text();
						response.text = async () => text;
						if (url.endsWith("jobs/a") && !window.deliver) await new Promise(resolve => { window.deliver = resolve; });
						return response;
					} finally {
						inFlight--;
					}
				};
			} true`)
			v.do("edit a", navigate(v.base+"#/edit/a"), wait(`!!window.deliver`))
			v.do("edit b", navigate(v.base+"#/edit/b"), see("Edit b"))
			// The bodies are already read, so the page handles a response and sends any follow-up
			// requests in one task. It has therefore finished once no request is in flight.
			evaluate[bool](v, `deliver(); true`)
			v.do("the late response is handled", wait(`inFlight === 0`))
			if !evaluate[bool](v, `!!document.querySelector("form.edit")`) {
				t.Fatal("the late response has removed the form")
			}
			v.fillAndSubmit("handler", "bad")
			v.do("it is saved", see("Saved "), see("Definition"))
			if _, handler, _ := v.stored("b"); handler != "bad" {
				t.Errorf("the form of b did not change b, whose handler is %s", handler)
			}
			v.checkScriptErrors()
		})
	}
}
