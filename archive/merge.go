package archive

import (
	"errors"
	"fmt"
	"iter"
	"slices"
)

// mergeNewestFirst merges lists that are each sorted newest first. The function compare returns a
// positive number if a is newer than b. Equal items keep the order of their lists.
//
// The first error ends the result, because the remaining items would have gaps.
func mergeNewestFirst[T any](lists []iter.Seq2[T, error], compare func(a, b T) int) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		// For each list that has not ended, a cursor holds the newest item that is not yet yielded.
		type cursor struct {
			item T
			next func() (T, error, bool)
		}
		var cursors []cursor
		for _, list := range lists {
			next, stop := iter.Pull2(list)
			defer stop() //nolint:gocritic // all lists stay open until the merge ends
			item, err, more := next()
			if err != nil {
				yield(item, err)
				return
			}
			if more {
				cursors = append(cursors, cursor{item: item, next: next})
			}
		}
		for len(cursors) > 0 {
			newest := 0
			for i := 1; i < len(cursors); i++ {
				if compare(cursors[i].item, cursors[newest].item) > 0 {
					newest = i
				}
			}
			if !yield(cursors[newest].item, nil) {
				return
			}
			item, err, more := cursors[newest].next()
			switch {
			case err != nil:
				yield(item, err)
				return
			case more:
				cursors[newest].item = item
			default:
				cursors = slices.Delete(cursors, newest, newest+1)
			}
		}
	}
}

// unlessUnreadable returns the items of list, which come from a. If the first item is an error, it
// returns no items and sets *skipped, so that one broken archive does not hide the others.
func unlessUnreadable[T any](a *Archive, list iter.Seq2[T, error], skipped *error) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		first := true
		for item, err := range list {
			if err != nil && first {
				*skipped = unreadable(a, err)
				return
			}
			first = false
			if !yield(item, err) {
				return
			}
		}
	}
}

// unreadable describes an archive that could not be read.
func unreadable(a *Archive, err error) error {
	if errors.Is(err, errCorrupt) {
		return fmt.Errorf("%w: %w", ErrIncomplete, err)
	}
	return fmt.Errorf("%w: %w; if %s is no longer used, remove it with \"belfry archive forget\"", ErrIncomplete, err, a)
}
