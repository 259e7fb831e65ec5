package timetext

import (
	"regexp"
	"slices"
	"strings"
)

// CutZone separates a cron expression from its time zone. The zone can be a prefix (TZ=Europe/Rome
// or CRON_TZ=Europe/Rome) or a bare name after the fields.
//
// If expr has no zone, CutZone returns expr unchanged and an empty zone. If expr has two different
// zones, it returns them as "A and B", which is not a valid zone name.
func CutZone(expr string) (rest, zone string) {
	words := strings.Fields(expr)
	var names []string
	for len(words) > 0 {
		name, value, found := strings.Cut(words[0], "=")
		if name = strings.ToUpper(name); !found || name != "TZ" && name != "CRON_TZ" {
			break
		}
		names, words = append(names, strings.Trim(value, `"'`)), words[1:]
	}
	if last := len(words) - 1; last > 0 && isTrailingZone(words[last], words[:last]) {
		names, words = append(names, words[last]), words[:last]
	}
	if names = slices.Compact(names); len(names) == 0 {
		return expr, ""
	}
	return strings.Join(words, " "), strings.Join(names, " and ")
}

// weekdayField matches day-of-week fields that could be mistaken for a zone name, such as 1-5, L,
// MON-FRI, FRIL and H/2.
var weekdayField = regexp.MustCompile(`(?i)^([^a-z]|.$|.[0-9/]|SUN|MON|TUE|WED|THU|FRI|SAT)`)

// isTrailingZone reports whether word, the last word of an expression, is a zone name rather than a
// cron field. The zone does not have to exist.
func isTrailingZone(word string, fields []string) bool {
	if strings.ContainsFunc(word, notInZone) || weekdayField.MatchString(word) {
		return false
	}
	if _, bad := Known(word); bad == nil {
		return true
	}
	return len(fields) == 5 || len(fields) == 6 || fields[0][0] == '@'
}
