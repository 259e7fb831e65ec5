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
	"github.com/belfry-io/belfry/internal/base/jobfield"
)

// Limits of user input. Lengths are in bytes.
const (
	MaxID     = 200 // length of a job ID or a handler name
	MaxName   = 100 // length of other names, such as a queue name
	MaxReason = 500 // length of the reason for a pause, skip or cancellation

	MaxLabel = jobfield.MaxLabelBytes

	MaxDuration = 10 * 365 * 24 * time.Hour
)

// Errors collects validation errors.
type Errors []error

// Add adds err unless it is nil.
func (c *Errors) Add(err error) {
	if err != nil {
		*c = append(*c, err)
	}
}

// Field adds a [storetype.FieldError].
func (c *Errors) Field(name, problem, remedy string) {
	*c = append(*c, &storetype.FieldError{Field: name, Problem: problem, Remedy: remedy})
}

// Name validates the name of a queue, label, calendar or lock.
func (c *Errors) Name(field, value string, limit int) {
	c.chars(field, value, limit, "letters, digits and ._/:@-", func(r rune) bool {
		alphanumeric := unicode.IsLetter(r) || unicode.IsDigit(r)
		if alphanumeric {
			return r < unicode.MaxASCII
		}
		return strings.ContainsRune("._/:@-", r)
	})
}

// IDPunctuation lists the characters besides letters, digits and spaces that an ID may contain.
const IDPunctuation = "._/:@+-|=#$%&!?*'()"

// ID validates a handler name, or the ID of a job that is not a task.
func (c *Errors) ID(field, value string) { c.IDOf(field, value, MaxID, IDPunctuation) }

// IDOf is like ID, with the given length limit and allowed punctuation.
func (c *Errors) IDOf(field, value string, limit int, punctuation string) {
	c.chars(field, value, limit, "letters, digits, spaces and "+IDPunctuation, func(r rune) bool {
		wordPart := unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.IsMark(r)
		return wordPart || r == ' ' || strings.ContainsRune(punctuation, r)
	})
	if value != strings.TrimSpace(value) {
		c.Field(field, fmt.Sprintf("%q has a leading or trailing space", value), "remove it")
	}
}

func (c *Errors) chars(field, value string, limit int, allowed string, ok func(rune) bool) {
	switch {
	case value == "":
		c.Field(field, "the name is empty", "use a name made of "+allowed)
	case len(value) > limit:
		c.Field(field, fmt.Sprintf("the value has %d bytes", len(value)), fmt.Sprintf("use at most %d", limit))
	case strings.ContainsFunc(value, func(r rune) bool { return !ok(r) }):
		c.Field(field, fmt.Sprintf("%q contains an invalid character", value), "use "+allowed)
	}
}

// Within checks that a number is in the range from low to high, inclusive.
func (c *Errors) Within(field string, value, low, high int) {
	if value < low || value > high {
		c.Field(field, fmt.Sprintf("%d is out of range", value), fmt.Sprintf("use %d to %d", low, high))
	}
}

// Between checks that a duration is in the range from low to high, inclusive.
func (c *Errors) Between(field string, d, low, high time.Duration) {
	switch {
	case 0 < d && d < time.Millisecond:
		c.Field(field, fmt.Sprintf("%v is less than a millisecond", d), "add a unit, as in 30s, or 30*time.Second in Go")
	case d < low || d > high:
		c.Field(field, fmt.Sprintf("%v is out of range", d), fmt.Sprintf("use %v to %v", low, high))
	}
}

// Enum checks that a value does not exceed high, the last constant of its type.
func (c *Errors) Enum(field string, value, high int) {
	if value > high {
		c.Field(field, fmt.Sprintf("%d is not a valid value", value), "use one of the declared constants")
	}
}

// Labels validates the labels of a job or a pod.
func (c *Errors) Labels(field string, labels map[string]string) {
	if len(labels) == 0 {
		return // sorting would allocate even for an empty map
	}
	if len(labels) > jobfield.MaxLabels {
		c.Field(field, fmt.Sprintf("the map has %d entries", len(labels)), fmt.Sprintf("use at most %d", jobfield.MaxLabels))
		return
	}
	for _, k := range slices.Sorted(maps.Keys(labels)) {
		c.Name(field+"."+k, k, MaxName)
		if v := labels[k]; len(v) > MaxLabel || !utf8.ValidString(v) {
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

// MaxListed is the number of errors that an operation on many items reports individually.
const MaxListed = 100
