package validate

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/storetype"
)

const (
	MaxID       = 200
	MaxName     = 100
	maxLabels   = 32
	MaxLabel    = 200
	MaxDuration = 10 * 365 * 24 * time.Hour
)

// MaxReason is the maximum length in bytes of the reason for a pause, skip or cancellation.
const MaxReason = 500

// An Errors collects validation errors.
type Errors []error

func (c *Errors) Add(err error) {
	if err != nil {
		*c = append(*c, err)
	}
}

func (c *Errors) Field(name, problem, remedy string) {
	*c = append(*c, &storetype.FieldError{Field: name, Problem: problem, Remedy: remedy})
}

// Name validates the name of a queue, label, calendar or lock.
func (c *Errors) Name(field, v string, limit int) {
	c.chars(field, v, limit, "letters, digits and ._/:@-", func(r rune) bool {
		return r < unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r)) || strings.ContainsRune("._/:@-", r)
	})
}

// IDPunctuation lists the characters besides letters, digits and spaces that an ID may contain.
const IDPunctuation = "._/:@+-|=#$%&!?*'()"

// ID validates a handler name, or the ID of a job that is not a task.
func (c *Errors) ID(field, v string) { c.IDOf(field, v, MaxID, IDPunctuation) }

func (c *Errors) IDOf(field, v string, limit int, punctuation string) {
	c.chars(field, v, limit, "letters, digits, spaces and "+IDPunctuation, func(r rune) bool {
		return unicode.IsLetter(r) || unicode.IsDigit(r) || r == ' ' || strings.ContainsRune(punctuation, r) || unicode.IsMark(r)
	})
	if v != strings.TrimSpace(v) {
		c.Field(field, fmt.Sprintf("%q has a leading or trailing space", v), "remove it")
	}
}

func (c *Errors) chars(field, v string, limit int, allowed string, ok func(rune) bool) {
	switch {
	case v == "":
		c.Field(field, "the name is empty", "use a name made of "+allowed)
	case len(v) > limit:
		c.Field(field, fmt.Sprintf("the value has %d bytes", len(v)), fmt.Sprintf("use at most %d", limit))
	case strings.ContainsFunc(v, func(r rune) bool { return !ok(r) }):
		c.Field(field, fmt.Sprintf("%q contains an invalid character", v), "use "+allowed)
	}
}

func (c *Errors) Within(field string, v, low, high int) {
	if v < low || v > high {
		c.Field(field, fmt.Sprintf("%d is out of range", v), fmt.Sprintf("use %d to %d", low, high))
	}
}

func (c *Errors) Between(field string, d, low, high time.Duration) {
	if d < low || d > high {
		c.Field(field, fmt.Sprintf("%v is out of range", d), fmt.Sprintf("use %v to %v", low, high))
	}
}

func (c *Errors) Enum(field string, v, high int) {
	if v > high {
		c.Field(field, fmt.Sprintf("%d is not a valid value", v), "use one of the declared constants")
	}
}

// Labels validates the labels of a job or a pod.
func (c *Errors) Labels(field string, l map[string]string) {
	if len(l) == 0 {
		return // sorting would allocate even for an empty map
	}
	if len(l) > maxLabels {
		c.Field(field, fmt.Sprintf("the map has %d entries", len(l)), fmt.Sprintf("use at most %d", maxLabels))
		return
	}
	for _, k := range slices.Sorted(maps.Keys(l)) {
		c.Name(field+"."+k, k, MaxName)
		if v := l[k]; len(v) > MaxLabel || !utf8.ValidString(v) {
			c.Field(field+"."+k, "value is too long or is not valid UTF-8", fmt.Sprintf("use at most %d bytes of UTF-8", MaxLabel))
		}
	}
}

// StorableTime returns an error if t cannot be encoded, in its own time zone or in UTC.
func StorableTime(field string, t time.Time) error {
	if _, err := t.MarshalText(); err != nil || t.After(clock.MaxInstant.Time()) {
		return &storetype.FieldError{
			Field:   field,
			Problem: fmt.Sprintf("%v is out of range", t),
			Remedy:  "use a time before the year 10000",
		}
	}
	return nil
}
