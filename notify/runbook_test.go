package notify

import (
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

func TestAlertShowsDescriptionAndRunbook(t *testing.T) {
	t.Parallel()
	job := &core.JobStatus{
		ID: "backup", Description: "Copies the\ndatabase <!channel> " + strings.Repeat("x", 1000), Runbook: "https://wiki.example.com/a_b/@here",
	}
	alert := noticeOf(job, &condition{kind: Failing}, time.Now())
	for _, kind := range []string{"slack", "discord"} {
		text := (&Receiver{Type: kind}).message([]Notice{alert}, 0).Text
		complete := strings.Contains(text, "\n  Copies the database") && strings.HasSuffix(text, "\n  Runbook: https://wiki.example.com/a_b/%40here")
		if !complete || len(text) > 400 || kind == "slack" && strings.Contains(text, "<!channel") {
			t.Errorf("%s gets %q", kind, text)
		}
	}

	pager := &Receiver{Type: typePagerDuty}
	if body, err := pager.payload(pager.message([]Notice{alert}, 0)); !strings.Contains(string(body), `"links":[{"href":"`+job.Runbook) {
		t.Errorf("PagerDuty gets %s, %v", body, err)
	}
	if recovery := noticeOf(job, &condition{kind: Recovered}, time.Now()); recovery.line() != "backup recovered" {
		t.Errorf("the recovery is %q", recovery.line())
	}
}
