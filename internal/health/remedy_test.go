package health

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// exampleActions returns examples of each action, by the name of its function.
func exampleActions() map[string][]Remedy {
	fire := time.Date(2020, 1, 1, 3, 0, 0, 0, time.UTC)
	return map[string][]Remedy{
		"ResumeJob":         {ResumeJob("a")},
		"StartHere":         {StartHere("a")},
		"addSuccessLink":    {addSuccessLink(&core.Job{ID: "a", OnSuccess: []string{"b"}}, "c")},
		"afterJobDelete":    {afterJobDelete("a")},
		"backfillJob":       {backfillJob("a", fireRange{fire, fire}), backfillJob("a", fireRange{fire, fire.Add(2 * time.Hour)})},
		"cordonFailingPod":  {cordonFailingPod("p")},
		"deleteJob":         {deleteJob("a")},
		"deleteTask":        {deleteTask("h~1")},
		"errorOf":           {errorOf("a")},
		"errorOfRun":        {errorOfRun("a", fire)},
		"maintenanceStatus": {maintenanceStatus()},
		"retryFailedTasks":  {retryFailedTasks(""), retryFailedTasks("h")},
		"retryTask":         {retryTask("http~web/1")},
		"revokeToken":       {revokeToken("ci")},
		"runJob":            {runJob("a")},
		"taskList":          {taskList("running", ""), taskList("failed", "h")},
		"uncordonPod":       {uncordonPod("ann's pod")},
		"whyOfEach":         {whyOfEach()},
		"withCalendarPut":   {withCalendarPut("holidays")},
		"withCancelAll":     {withCancelAll("a")},
		"withCancelRun":     {withCancelRun("a", fire)},
		"withCancelTasks":   {withCancelTasks("q", "h")},
		"withFailedRuns":    {withFailedRuns()},
		"withGroupRelease":  {withGroupRelease("g")},
		"withHoldEnd":       {withHoldEnd(""), withHoldEnd("q")},
		"withJobLogs":       {withJobLogs("a")},
		"withLabel":         {withLabel("a", "team=x")},
		"withQueueRate":     {withQueueRate("q")},
		"withSuccessLink":   {withSuccessLink()},
		"withSuccessLinkTo": {withSuccessLinkTo("c")},
		"withTaskCancel":    {withTaskCancel("h~1")},
		"withTaskDelete":    {withTaskDelete("h~1")},
		"withTimeWindow":    {withTimeWindow("a")},
		"withTokenCreate":   {withTokenCreate()},
		"withWhy":           {withWhy("a")},
		"withWhyOfEach":     {withWhyOfEach()},
	}
}

// markdown renders the dashboard's form of a remedy.
func markdown(r Remedy) string {
	var text strings.Builder
	for _, p := range r.Parts() {
		if p.Page == "" {
			text.WriteString(cmp.Or(p.Text, explain.UTC(p.Time)))
			continue
		}
		query := url.Values{}
		for key, value := range p.Query {
			query.Set(key, value)
		}
		target := strings.Fields(p.Page + " " + p.Job + " " + query.Encode())
		if !p.Fire.IsZero() {
			target = append(target, explain.Instant(p.Fire))
		}
		text.WriteString("[" + p.Text + "](" + strings.Join(target, " ") + ")")
	}
	return text.String()
}

// TestActions compares both forms of every action with testdata/actions.txt. A test in package cli
// checks the commands in that file.
func TestActions(t *testing.T) {
	want, err := os.ReadFile("testdata/actions.txt")
	if err != nil {
		t.Fatal(err)
	}
	source, err := parser.ParseFile(token.NewFileSet(), "remedy_actions.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for _, declaration := range source.Decls {
		function, ok := declaration.(*ast.FuncDecl)
		if !ok {
			continue
		}
		examples := exampleActions()[function.Name.Name]
		if len(examples) == 0 {
			t.Errorf("exampleActions lacks %s", function.Name)
		}
		for _, r := range examples {
			shown := markdown(r)
			if shown == "" || strings.Contains(shown, "belfry") || strings.Contains(shown, "--") {
				t.Errorf("%s: the dashboard shows %q", function.Name, shown)
			}
			got.WriteString(r.String() + "\n\t" + shown + "\n")
		}
	}
	if got.String() != string(want) {
		t.Errorf("testdata/actions.txt differs from the actions, which are:\n%s", &got)
	}
}

func TestAdviseJoinsWordsAndActions(t *testing.T) {
	r := fixError(errorOf("a b"), Advise("wait ", 5, " minutes, or ", runJob("a b")))
	if want := "correct the error that belfry why 'a b' shows, and then wait 5 minutes, or run belfry job run 'a b'"; r.String() != want {
		t.Errorf("the terminal shows %q, want %q", r, want)
	}
	if want := "correct [the error](jobs a b), and then wait 5 minutes, or [run a b](jobs a b)"; markdown(r) != want {
		t.Errorf("the dashboard shows %q, want %q", markdown(r), want)
	}
}

func TestWordsThatLookLikeACommandAreNoAction(t *testing.T) {
	report := StoreReport{Findings: []core.Finding{{Setting: "x", Remedy: "run belfry job delete a"}}}
	remedy := report.Problems()[0].Remedy
	if remedy.String() != "run belfry job delete a" || remedy.Parts() != nil {
		t.Errorf("the remedy is %q with the parts %v", remedy, remedy.Parts())
	}
}

func TestGroupKeepsTheActionOfItsFirstJob(t *testing.T) {
	var problems []Problem
	for _, id := range []string{"a", "b", "c"} {
		problems = append(problems, Problem{Kind: JobFailing, Subject: id, Remedy: runJob(id)})
	}
	got := []string{markdown(Groups(problems, 1)[0].Remedy), markdown(problems[0].Remedy)}
	if want := []string{"[run a](jobs a); for each other job, its page shows its remedy", "[run a](jobs a)"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
