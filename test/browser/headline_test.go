package browser

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/web"
)

// headline waits until the home page's headline has the given text and class.
func headline(text, class string) step {
	return wait(fmt.Sprintf(`document.querySelector("h1")?.innerText === %q && document.querySelector("h1").className === %q`, text, class))
}

// firstAlertIsColored waits for an alert whose icon is not as grey as the page's secondary text.
func firstAlertIsColored() step {
	return wait(`document.querySelector(".needs .mark")?.checkVisibility() &&
		getComputedStyle(document.querySelector(".needs .mark")).color !== getComputedStyle(document.querySelector(".lead")).color`)
}

func (v *visitor) runNow(id string) {
	v.t.Helper()
	if _, err := v.s.RunNow(v.t.Context(), id); err != nil {
		v.t.Fatal(err)
	}
}

func TestRelease_HeadlineNamesAFailingJob(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	soon := core.Every(20 * time.Minute).From(time.Now().Add(15 * time.Minute).Truncate(time.Minute))
	v.put(core.Job{ID: "backup", Handler: "bad", Schedule: soon})
	v.do("no problem", desktop(), navigate(v.base), headline("No problems", ""))
	v.shot("headline-healthy")

	v.runNow("backup")
	v.do("one failure", headline("backup failed", "late"))
	v.runNow("backup")
	v.do("two failures are only a notice", headline("backup failed 2 times in a row", "late"), firstAlertIsColored())
	v.shot("headline-failing")

	v.put(hourly("mail", "unknown"))
	v.do("a severe problem goes first", headline("No pod can run mail, and 1 more problem", "bad"))
	v.shot("headline-severe")
	v.fitsPhones("headline")
	v.checkScriptErrors()
}

// A storeWithFinding reports one finding about itself.
type storeWithFinding struct {
	core.Store

	finding core.Finding
}

func (s *storeWithFinding) Check(context.Context) ([]core.Finding, error) {
	return []core.Finding{s.finding}, nil
}

func TestRelease_HeadlineNamesADeadVoter(t *testing.T) {
	t.Parallel()
	dead := core.Finding{Topic: core.TopicMembers, Setting: "member b", Problem: "the member has been unreachable for 2m0s", Remedy: "restart its pod"}
	v := visit(t, &storeWithFinding{Store: memory.New(), finding: dead}, web.Options{})
	v.do("without jobs", desktop(), navigate(v.base), see("No jobs yet"), see("The store lacks a member"))
	v.put(hourly("backup", "work"))
	v.do("with a job", headline("The store lacks a member", "late"), firstAlertIsColored(), see("To fix it, restart its pod."))
	v.shot("headline-voter")
	v.checkScriptErrors()
}

func TestRelease_HeadlineIgnoresAdviceAboutASetting(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	sales, stock := hourly("sales", "work"), hourly("stock", "work")
	sales.OnSuccess, stock.OnSuccess = []string{"report"}, []string{"report"}
	v.put(core.Job{ID: "report", Handler: "work", Schedule: core.Manual(), Requires: []string{"sales", "stock"}}, sales, stock)
	v.do("the home page", navigate(v.base), headline("Nothing urgent", ""), see("report has a risky setting"))
	v.checkScriptErrors()
}
