package browser

import (
	"context"
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/belfry-io/belfry/web"
)

// tabTo presses Tab until an element has the focus.
func tabTo(selector string) step {
	return func(ctx context.Context, t *chromedp.Target) (chromedp.Void, error) {
		for range 80 {
			if _, err := chromedp.KeyEvent(kb.Tab)(ctx, t); err != nil {
				return chromedp.Void{}, err
			}
			there, err := chromedp.Evaluate[bool](fmt.Sprintf(`document.activeElement.matches(%q)`, selector))(ctx, t)
			if err != nil || there {
				return chromedp.Void{}, err
			}
		}
		return chromedp.Void{}, fmt.Errorf("%s was not reached after pressing Tab 80 times", selector)
	}
}

// TestRelease_CreateJobWithKeyboard creates and runs a job using only Tab, Enter and typed text.
func TestRelease_CreateJobWithKeyboard(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.do("the first page", desktop(), navigate(v.base), see("No jobs yet"), tabTo(`[href="#/new"]`), chromedp.KeyEvent(kb.Enter), see("Action"))
	v.do("the form", tabTo("#f-id"), chromedp.KeyEvent("nightly"), tabTo("#f-schedule"), chromedp.KeyEvent("0 2 * * *"), see("At 02:00"),
		tabTo("#f-handler"), chromedp.KeyEvent("work"), chromedp.KeyEvent(kb.Escape), tabTo("form.edit .main"), chromedp.KeyEvent(kb.Enter), see("Added nightly"), see("Definition"))
	v.do("ask to run it", tabTo(".head [data-do=run]"), chromedp.KeyEvent(kb.Enter), see("Run nightly now?"))
	v.do("run it", chromedp.KeyEvent(kb.Enter), closed, see("done with"))
	v.checkScriptErrors()
}
