package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/explain"
)

// A Remedy says how to solve a problem. It consists of plain words and of the actions in
// remedy_actions.go. A terminal or a chat shows an action as a belfry command, and the dashboard shows
// it as a link. The zero value means that there is no remedy.
type Remedy struct {
	text  string
	parts []RemedyPart // nil if the remedy has no action
}

// A RemedyPart is a piece of a remedy as the dashboard shows it: plain text, a link or a time.
type RemedyPart struct {
	Text string    `json:"text,omitempty"`
	Time time.Time `json:"time,omitzero"` // replaces Text, and is shown in the viewer's time zone

	// Page is the dashboard page that Text links to, such as "tasks". The other fields are its arguments.
	Page  string            `json:"page,omitempty"`
	Job   string            `json:"job,omitempty"` // on the page "jobs", selects a job or a task
	Fire  time.Time         `json:"fire,omitzero"` // selects a run of Job
	Query map[string]string `json:"query,omitempty"`
}

// Advise concatenates its arguments. An argument that is not a [Remedy] counts as plain words.
func Advise(pieces ...any) Remedy {
	var joined Remedy
	hasAction := false
	for _, piece := range pieces {
		next, isRemedy := piece.(Remedy)
		if !isRemedy {
			next.text = fmt.Sprint(piece)
		}
		joined.text += next.text
		if next.parts == nil {
			joined.parts = append(joined.parts, plain(next.text))
			continue
		}
		joined.parts = append(joined.parts, next.parts...)
		hasAction = true
	}
	if !hasAction {
		joined.parts = nil
	}
	return joined
}

// Exists reports whether r is not the zero value.
func (r Remedy) Exists() bool { return r.text != "" }

// String returns the text for a terminal or a chat, in which the commands are quoted for a shell.
func (r Remedy) String() string { return r.text }

// Parts returns the form for the dashboard. It returns nil if [Remedy.String] suits the dashboard too.
func (r Remedy) Parts() []RemedyPart { return slices.Clone(r.parts) }

// action returns a remedy that reads as terminal in a terminal, and as dashboard on the dashboard.
func action(terminal string, dashboard ...RemedyPart) Remedy {
	return Remedy{text: terminal, parts: dashboard}
}

// command returns a belfry command line, with the arguments quoted for a shell.
func command(name string, args ...string) string {
	words := []string{"belfry", name}
	for _, arg := range args {
		words = append(words, explain.ShellQuote(arg))
	}
	return strings.Join(words, " ")
}

// optional returns a flag with its value, or nothing if the value is empty.
func optional(flag, value string) []string {
	if value == "" {
		return nil
	}
	return []string{flag, value}
}

func plain(text string) RemedyPart { return RemedyPart{Text: text} }

func localTime(t time.Time) RemedyPart { return RemedyPart{Time: t.UTC()} }

func pageLink(text, page string) RemedyPart { return RemedyPart{Text: text, Page: page} }

func jobLink(text, id string) RemedyPart { return RemedyPart{Text: text, Page: "jobs", Job: id} }

func runLink(text, id string, fire time.Time) RemedyPart {
	return RemedyPart{Text: text, Page: "jobs", Job: id, Fire: fire.UTC()}
}

func searchLink(text, page string, query map[string]string) RemedyPart {
	return RemedyPart{Text: text, Page: page, Query: query}
}
