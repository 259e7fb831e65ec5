package browser

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/accessibility"
	"github.com/chromedp/chromedp"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/web"
)

//go:embed testdata/access.js
var accessScript string

// unnamedControls returns the controls and images that have no accessible name in the browser's
// accessibility tree.
func (v *visitor) unnamedControls() []string {
	v.t.Helper()
	ctx, cancel := context.WithTimeout(v.ctx, waitfor.Limit)
	defer cancel()
	tree, err := chromedp.Call(ctx, accessibility.GetFullAXTree, accessibility.GetFullAXTreeParams{})
	if err != nil {
		v.t.Fatal(err)
	}
	if len(tree.Nodes) < 10 {
		v.t.Fatalf("the accessibility tree has %d nodes", len(tree.Nodes))
	}
	named := []string{
		"button", "checkbox", "combobox", "dialog", "heading", "image", "link", "listbox", "navigation", "option", "searchbox", "spinbutton", "textbox", "toolbar",
	}
	var list []string
	for _, n := range tree.Nodes {
		if role := textOf(n.Role); !n.Ignored && slices.Contains(named, role) && strings.TrimSpace(textOf(n.Name)) == "" {
			list = append(list, fmt.Sprintf("a %s (node %d) has no name", role, n.BackendDOMNodeID))
		}
	}
	return list
}

func textOf(v *accessibility.Value) string {
	var text string
	if v != nil {
		_ = json.Unmarshal([]byte(v.Value), &text) // a value that is not a string counts as empty
	}
	return text
}

func (v *visitor) accessibilityProblems() []string {
	return append(v.unnamedControls(), evaluate[[]string](v, accessScript)...)
}

// TestRelease_DashboardAccessibility checks accessible names, text contrast and focus indicators on every
// page. Contrast and focus are checked in both light and dark mode.
func TestRelease_DashboardAccessibility(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{Check: func(context.Context) ([]core.Finding, error) {
		return []core.Finding{{Problem: "it could be better", Remedy: "fix it"}}, nil
	}})
	tries := hourly("tries", "bad")
	tries.Retry = core.Retry{Max: 3, Delay: time.Hour}
	v.put(hourly("team/work", "work"), hourly("bad", "bad"), hourly("orphan", "nowhere"), hourly("paused", "work"), tries,
		core.Job{ID: "often", Handler: "work", Schedule: core.Every(time.Second)})
	if err := v.s.Pause(core.WithActor(t.Context(), "ann"), "paused", "a reason", time.Time{}); err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{"team/work", "bad", "tries"} {
		if _, err := v.s.RunNow(t.Context(), id); err != nil {
			t.Fatal(err)
		}
	}
	v.do("wait for the runs", desktop(), navigate(v.base+"#/jobs"), see("retrying"), see("no luck"), hasRun("bad"), hasRun("team/work"))
	for _, p := range []struct{ name, hash, text string }{
		{"now", "#/", "24-hour timeline"},
		{"jobs", "#/jobs", "no pod can run it"},
		{"a job that failed", "#/jobs/bad", "Explanation"},
		{"a paused job", "#/jobs/paused", "a reason"},
		{"day", "#/day", "Current time"},
		{"new", "#/new", "Schedule"},
		{"edit", "#/edit/bad", "Save"},
		{"calendars", "#/calendars", "No calendars yet"},
		{"maintenance", "#/maintenance", "in progress"},
		{"tokens", "#/tokens", "No named tokens yet"},
		{"audit", "#/audit", "a reason"},
		{"no job", "#/jobs/none", "Job none not found"},
	} {
		v.do(p.name, navigate("about:blank"), light, navigate(v.base+p.hash), see(p.text), loaded())
		evaluate[int](v, `[...document.querySelectorAll("details")].map(d => d.open = true).length`) // which sections are collapsed depends on the time of day
		for _, b := range v.accessibilityProblems() {
			t.Errorf("%s: %s", p.name, b)
		}
		v.do("dark mode", dark)
		for _, b := range evaluate[[]string](v, accessScript) {
			t.Errorf("%s, dark mode: %s", p.name, b)
		}
	}
	v.do("a dialog", navigate(v.base+"#/jobs/bad"), see("Explanation"), click(`.head [data-do=pause]`), see("Reason (visible to all users)"))
	for _, b := range v.accessibilityProblems() {
		t.Errorf("dialog: %s", b)
	}
	v.checkScriptErrors()
}

// TestRelease_AccessibilityChecksFindProblems checks that the accessibility checks detect deliberately
// inserted problems.
func TestRelease_AccessibilityChecksFindProblems(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.do("an empty page", desktop(), navigate(v.base+"#/new"), see("Schedule"))
	if found := v.accessibilityProblems(); len(found) > 0 {
		t.Errorf("problems on the unmodified page: %v", found)
	}
	evaluate[bool](v, `(() => {
		const b = document.createElement("button"), p = document.createElement("p");
		b.id = "main";
		b.style.outline = "none";
		p.textContent = "grey on grey";
		p.style.color = "rgb(128 128 128 / 60%)";
		document.body.append(b, p);
		return true;
	})()`)
	found := strings.Join(v.accessibilityProblems(), "\n")
	for _, want := range []string{"a button", "has no name", "grey on grey", "id main is duplicated", "no visible focus indicator"} {
		if !strings.Contains(found, want) {
			t.Errorf("missing %q in\n%s", want, found)
		}
	}
}
