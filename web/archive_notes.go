package web

import (
	"errors"
	"iter"
	"slices"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/core"
)

// notingIncomplete returns outcomes. It turns the error about an unreadable archive into a note,
// because the outcomes of the other archives are still useful.
func notingIncomplete(outcomes iter.Seq2[core.Outcome, error], notes *[]string) iter.Seq2[core.Outcome, error] {
	return func(yield func(core.Outcome, error) bool) {
		for o, err := range outcomes {
			if errors.Is(err, archive.ErrIncomplete) {
				if !slices.Contains(*notes, err.Error()) {
					*notes = append(*notes, err.Error())
				}
				return
			}
			if !yield(o, err) {
				return
			}
		}
	}
}
