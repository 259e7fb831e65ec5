// Package epochid builds and reads the IDs of epochs that follow a loss of writes.
//
// Such an ID is the ID of the original epoch, an underscore and the time at which the lost data was
// last in use. No fire time after that can have run. The time is part of the ID, so that every client
// learns it together with the epoch, and clients that adopt the same loss agree on the ID.
package epochid

import (
	"strconv"
	"strings"
	"time"
)

const (
	separator = "_"
	base      = 36 // of the time in milliseconds; every record stores the ID
)

// AfterLoss returns the ID of the epoch that replaces old, whose lost data was last used at until.
func AfterLoss(old string, until time.Time) string {
	return origin(old) + separator + strconv.FormatInt(until.UnixMilli(), base)
}

// Related reports whether two IDs name the same epoch, or epochs that [AfterLoss] has derived from
// the same one.
func Related(a, b string) bool { return a != "" && origin(a) == origin(b) }

// LostUntil returns when the data that was lost between the epochs old and current was last used. It
// returns false if the IDs do not show that.
func LostUntil(old, current string) (time.Time, bool) {
	_, text, _ := strings.Cut(current, separator)
	ms, err := strconv.ParseInt(text, base, 64)
	if err != nil || !Related(old, current) {
		return time.Time{}, false
	}
	return time.UnixMilli(ms), true
}

func origin(id string) string {
	first, _, _ := strings.Cut(id, separator)
	return first
}
