package web

import (
	"errors"
	"slices"

	"github.com/belfry-io/belfry/archive"
)

// noteIncomplete turns the error about an unreadable archive into a note, because the outcomes of the
// other archives are still useful. It returns other errors unchanged.
func noteIncomplete(notes []string, err error) ([]string, error) {
	if !errors.Is(err, archive.ErrIncomplete) {
		return notes, err
	}
	if slices.Contains(notes, err.Error()) {
		return notes, nil
	}
	return append(notes, err.Error()), nil
}
