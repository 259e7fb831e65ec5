package joblinks

import (
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/cli/internal/output"
)

// A Broken is a missing link from a required job to the job that requires it.
type Broken struct {
	Job      string `json:"job"`      // the job that waits
	Upstream string `json:"upstream"` // the required job
	Problem  string `json:"problem"`
	Remedy   string `json:"remedy"`
}

func (b Broken) String() string {
	return fmt.Sprintf("%s will wait forever, because %s; %s", b.Job, b.Problem, b.Remedy)
}

// missingUpstream describes a required job that does not exist.
func missingUpstream(join, id string) Broken {
	return Broken{
		Job:      join,
		Upstream: id,
		Problem:  "its required job " + id + " does not exist",
		Remedy:   fmt.Sprintf("create it with belfry job add %s --on-success %s, a schedule and a handler", output.ShellWord(id), output.ShellWord(join)),
	}
}

// missingLink describes a required job that does not trigger the join.
func missingLink(join string, upstream *links) Broken {
	b := Broken{Job: join, Upstream: upstream.id, Problem: "its required job " + upstream.id + " does not list it in on_success"}
	switch {
	case upstream.file != "":
		b.Remedy = fmt.Sprintf("add %s to on_success of %s in %s", join, upstream.id, upstream.file)
	case upstream.source != "":
		b.Remedy = fmt.Sprintf("add the link where the job is declared (%s), or run: %s", upstream.source, linkCommand(join, upstream))
	default:
		b.Remedy = "run: " + linkCommand(join, upstream)
	}
	return b
}

// linkCommand returns the command that adds the link. It repeats the existing links, because
// --on-success replaces the list.
func linkCommand(join string, upstream *links) string {
	words := []string{"belfry job update", output.ShellWord(upstream.id)}
	for _, id := range slices.Concat(upstream.onSuccess, []string{join}) {
		words = append(words, "--on-success", output.ShellWord(id))
	}
	return strings.Join(words, " ")
}
