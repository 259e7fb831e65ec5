package web

import (
	"fmt"
	"iter"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A cursor marks the position after the last item that was returned. Several items can share
// a time, so the cursor also counts how many with that time were returned.
type cursor struct {
	ended    time.Time
	returned int
}

func (c *cursor) pass(ended time.Time) {
	if !ended.Equal(c.ended) {
		*c = cursor{ended: ended}
	}
	c.returned++
}

func (c cursor) String() string { return fmt.Sprintf("%d-%d", c.ended.UnixMicro(), c.returned) }

func parseCursor(text string) (cursor, error) {
	if text == "" {
		return cursor{}, nil
	}
	at, reported, _ := strings.Cut(text, "-")
	micros, err := strconv.ParseInt(at, 10, 64)
	n, err2 := strconv.ParseUint(reported, 10, 16)
	if err != nil || err2 != nil || micros <= 0 {
		return cursor{}, invalidCursor(text)
	}
	return cursor{time.UnixMicro(micros).UTC(), int(n)}, nil
}

func invalidCursor(text string) error {
	return &core.FieldError{
		Field: "after", Problem: strconv.Quote(text) + " is not a valid cursor",
		Remedy: `use the "after" value from the previous response, or omit the parameter`,
	}
}

// until returns the exclusive upper time limit for the items after c. It is zero for the first page.
func (c cursor) until() time.Time {
	if c.ended.IsZero() {
		return time.Time{}
	}
	return c.ended.Add(time.Microsecond)
}

// pageAfter returns up to limit items that follow the cursor, and the cursor of the next page if there is
// one. The items must be ordered newest first and be older than at.until().
func pageAfter[T any](at cursor, limit int, items iter.Seq2[T, error], timeOf func(*T) time.Time) (page []T, after string, _ error) {
	page = []T{}
	skip, next := at.returned, at
	for item, err := range items {
		switch {
		case err != nil:
			return nil, "", err
		case skip > 0 && timeOf(&item).Equal(at.ended):
			skip--
		case len(page) == limit:
			return page, next.String(), nil
		default:
			next.pass(timeOf(&item))
			page = append(page, item)
		}
	}
	return page, "", nil
}
