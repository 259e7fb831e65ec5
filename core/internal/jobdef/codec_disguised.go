package jobdef

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

// Releases up to 0.6.0 store a definition in disguise, so that pods without one of its features leave
// it alone (R12). Stores and backups still hold these forms, which can be combined:
//
//   - The handler is newerHandler, and the real name is in "newer" or in "newer.newer".
//   - The real name ends with newerSuffix.
//   - The schedule and the excluded dates are placeholders, and the real ones are in "timing".
//   - A definition with "needs" has an invalid excluded date in "off".

const (
	newerHandler = "newer pods only"
	newerSuffix  = ", " + newerHandler
)

// newerJSON holds the real handler of a definition.
type newerJSON struct {
	Handler string     `json:"handler,omitempty"`
	Newer   *newerJSON `json:"newer,omitempty"`
}

// timingJSON holds the real schedule and excluded dates of a definition.
type timingJSON struct {
	Schedule      schedule.Schedule `json:"schedule"`
	ExcludedDates []string          `json:"off,omitempty"`
}

var errFieldsLost = errors.New("the job lost some fields when it was saved by an older belfry version that does not support them; " +
	"save the job's full definition again")

// reveal restores the real handler, schedule and excluded dates. It fails if an older version has
// rewritten the definition and dropped fields.
func (v *specJSON) reveal() error {
	if v.Timing != nil {
		v.Schedule = jobtype.Schedule(v.Timing.Schedule)
		v.ExcludedDates = v.Timing.ExcludedDates
	}
	var lost error
	v.Handler = revealHandler(v.Handler, v.Newer)
	if v.Handler == newerHandler {
		lost = errFieldsLost
	}
	v.Timing, v.Newer = nil, nil
	return errors.Join(lost, v.revealNeeds())
}

// revealHandler returns the handler without the placeholders and the suffix. It stays qualified.
func revealHandler(handler string, newer *newerJSON) string {
	for level := newer; level != nil; level = level.Newer {
		handler = level.Handler
	}
	return strings.TrimSuffix(handler, newerSuffix)
}

// revealScheduleText returns the text of the real schedule, for a definition that cannot be decoded.
func revealScheduleText(fields map[string]json.RawMessage) string {
	var stored struct {
		Schedule string `json:"schedule"`
	}
	_ = json.Unmarshal(fields["schedule"], &stored.Schedule)
	_ = json.Unmarshal(fields["timing"], &stored) // if the field exists, the other schedule is a placeholder
	return stored.Schedule
}

// revealNeeds is the inverse of setNeeds.
func (v *specJSON) revealNeeds() error {
	handler, needs := SplitHandler(v.Handler)
	v.Handler = handler
	switch {
	case len(v.Needs) > 0:
		v.ExcludedDates = v.NeedsDates
	case len(needs) > 0: // an older version has rewritten the definition
		if err := CheckFeatures(needs); err != nil {
			return err
		}
		v.Needs = needs
		if job := Job(v.Job); !slices.Equal(job.Features(), needs) {
			return errFieldsLost
		}
	}
	return nil
}

// undisguised returns a stored definition that has no list of features in the form that EncodeSpec
// writes. It returns nil if that would lose anything, such as an unknown field.
func undisguised(stored []byte) []byte {
	var v specJSON
	if json.Unmarshal(stored, &v) != nil {
		return nil
	}
	if again, err := format.Marshal(v); err != nil || !bytes.Equal(again, stored) || v.reveal() != nil {
		return nil
	}
	v.markLinks()
	return format.MarshalPlain(v)
}
