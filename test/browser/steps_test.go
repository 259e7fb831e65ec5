package browser

import (
	"context"
	_ "embed"
	"fmt"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

type step = chromedp.Action[chromedp.Void]

//go:embed testdata/page.js
var pageScript string

// addPageScript makes every page that loads from now on run testdata/page.js.
func addPageScript(ctx context.Context, _ *chromedp.Target) (chromedp.Void, error) {
	_, err := chromedp.Call(ctx, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: pageScript})
	return chromedp.Void{}, err
}

// wait waits until a JavaScript expression is true. An error counts as false, because the page may
// be loading.
func wait(expression string) step {
	return func(ctx context.Context, t *chromedp.Target) (chromedp.Void, error) {
		return chromedp.Void{}, waitfor.Poll(ctx, func() error {
			ok, err := chromedp.Evaluate[bool]("!!("+expression+")")(ctx, t)
			if err != nil {
				return fmt.Errorf("%s: %w", expression, err)
			}
			if !ok {
				return fmt.Errorf("%s is false", expression)
			}
			return nil
		})
	}
}

// navigate goes to a URL and waits until the dashboard has noticed, so that the next step does not
// see the previous page.
func navigate(url string) step {
	return func(ctx context.Context, t *chromedp.Target) (chromedp.Void, error) {
		if _, err := chromedp.Navigate(url)(ctx, t); err != nil {
			return chromedp.Void{}, err
		}
		return wait(`testing.shown === location.href`)(ctx, t)
	}
}

// see waits until the page contains text.
func see(text string) step { return wait(fmt.Sprintf(`document.body.innerText.includes(%q)`, text)) }

// closed waits until no dialog is open. An open dialog would capture keystrokes.
func closed(ctx context.Context, t *chromedp.Target) (chromedp.Void, error) {
	return wait(`!document.querySelector("dialog")`)(ctx, t)
}

// click waits until a mouse could click an element, and clicks it.
func click(selector string) step { return wait(fmt.Sprintf(`testing.click(%q)`, selector)) }

// typeIn sets a field's value in one step, because simulated keys do not reach a field while its
// suggestion list is open.
func typeIn(selector, text string) step {
	return wait(fmt.Sprintf(`testing.type(%q, %q)`, selector, text))
}

// firstResult waits until the job search has the given job as its first result.
func firstResult(id string) step {
	return wait(fmt.Sprintf(`document.querySelector("#found li")?.innerText.includes(%q)`, id))
}

// loaded waits for the parts of a page that come from a second request: the explanation and the
// chart on a job page, and the schedule preview in the form. Use it once the rest of the page is shown.
func loaded() step {
	return wait(`(!document.querySelector(".why") || document.querySelector(".why .facts")) &&
		(!document.querySelector(".why") || location.hash.includes(",") || document.querySelector(".durations [role=status]")) &&
		(!document.getElementById("f-schedule")?.value || document.querySelector(".preview h2, [aria-invalid]"))`)
}

// hasRun waits until the job list shows an outcome for the given job.
func hasRun(id string) step {
	return wait(fmt.Sprintf(`document.querySelector('.jobs [data-k=%q] .spark i')`, id))
}

// clearToasts removes the toasts, which never expire in a test. Otherwise an old toast would satisfy
// the wait for a new toast with the same text.
func clearToasts() step { return wait(`document.getElementById("toasts").replaceChildren(), true`) }

// dark emulates a device in dark mode.
func dark(ctx context.Context, _ *chromedp.Target) (chromedp.Void, error) { return scheme(ctx, "dark") }

func light(ctx context.Context, _ *chromedp.Target) (chromedp.Void, error) {
	return scheme(ctx, "light")
}

func scheme(ctx context.Context, name string) (chromedp.Void, error) {
	_, err := chromedp.Call(ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: name}},
	})
	return chromedp.Void{}, err
}

// emulateFocus makes the page behave as if its window were active, whatever the other tests do. The
// page shows focus indicators only in an active window.
func emulateFocus(ctx context.Context, _ *chromedp.Target) (chromedp.Void, error) {
	_, err := chromedp.Call(ctx, emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: true})
	return chromedp.Void{}, err
}

func desktop() step { return chromedp.EmulateViewport(1280, 900) }
