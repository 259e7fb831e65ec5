package timetext

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // every zone is known, whatever the machine has installed
	"unicode"
)

// MaxZone is the maximum length of a time zone name in bytes.
const MaxZone = 64

const zoneRemedy = "use an IANA zone such as UTC, Asia/Seoul or America/New_York"

// zones caches loaded time zones. time.LoadLocation returns a new pointer on each call, but equal
// schedules must share the same pointer to compare equal. The cache is bounded because it holds
// only zones that exist.
var zones sync.Map //nolint:gochecknoglobals // a cache of *time.Location by name

// Zone returns the IANA time zone with the given name. It rejects zones whose rules depend on the
// machine.
func Zone(name string) (*time.Location, *Error) {
	if bad := OfMachine(name); bad != nil {
		return nil, bad
	}
	return Known(name)
}

// OfMachine returns an error if the named zone can differ between machines, and nil otherwise.
// "Local", "localtime" and "posixrules" depend on the machine's settings. The posix/ and right/
// zones are not installed everywhere, and the right/ zones count leap seconds.
func OfMachine(name string) *Error {
	top, rest, _ := strings.Cut(name, "/")
	switch strings.ToLower(top) {
	case "local", "localtime", "posixrules":
		return &Error{Problem: fmt.Sprintf("zone %q depends on each machine's settings", name), Remedy: zoneRemedy}
	case "posix", "right":
		remedy := zoneRemedy
		if _, bad := Known(rest); bad == nil {
			remedy = "write " + rest
		}
		return &Error{Problem: fmt.Sprintf("zone %q is not available on every machine", name), Remedy: remedy}
	}
	return nil
}

// Known returns the time zone with the given name. Unlike [Zone], it accepts machine-dependent
// zones, except for "Local".
func Known(name string) (*time.Location, *Error) {
	switch {
	case name == "":
		return nil, &Error{Problem: "time zone is missing", Remedy: zoneRemedy}
	case strings.EqualFold(name, "local"):
		return nil, OfMachine(name)
	}
	if loc, ok := zones.Load(name); ok {
		return loc.(*time.Location), nil //nolint:forcetypeassert // zones holds only *time.Location values
	}
	if loc := load(name); loc != nil {
		kept, _ := zones.LoadOrStore(name, loc)
		return kept.(*time.Location), nil //nolint:forcetypeassert // zones holds only *time.Location values
	}
	return nil, &Error{Problem: fmt.Sprintf("zone %q is not known", Clip(name)), Remedy: suggestZone(name)}
}

func load(name string) *time.Location {
	if name == "" || len(name) > MaxZone || strings.Contains(name, "//") || strings.ContainsFunc(name, notInZone) {
		return nil
	}
	loc, err := time.LoadLocation(name)
	if err != nil {
		return nil
	}
	return loc
}

func notInZone(r rune) bool {
	return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("/_+-", r)
}

// suggestZone returns the remedy for an unknown zone name. It suggests a zone that differs only in
// capitalization or spacing, or the Etc/GMT zone that matches a UTC offset.
func suggestZone(name string) string {
	first := true
	title := strings.Map(func(r rune) rune {
		was := first
		first = strings.ContainsRune("/_- ", r)
		switch {
		case r == ' ':
			return '_'
		case was:
			return unicode.ToUpper(r)
		}
		return unicode.ToLower(r)
	}, name)
	for _, guess := range []string{title, strings.ToUpper(name)} {
		if load(guess) != nil {
			return "write " + guess
		}
	}
	offset, ok := parseOffset(strings.TrimLeft(strings.ToUpper(name), "UTCGM"))
	if !ok {
		return zoneRemedy
	}
	_, seconds := time.Time{}.In(offset).Zone()
	guess := fmt.Sprintf("Etc/GMT%+d", -seconds/3600)
	switch {
	case seconds == 0:
		return "write UTC"
	case seconds%3600 == 0 && load(guess) != nil:
		return fmt.Sprintf("%s; for that fixed offset, use %s (the sign is inverted)", zoneRemedy, guess)
	}
	return zoneRemedy
}

var offsetText = regexp.MustCompile(`^([+-])(\d{1,2})(?::?(\d\d))?$`)

// parseOffset reads "Z", "+01:00", "+0100" and "+1".
func parseOffset(text string) (*time.Location, bool) {
	if strings.EqualFold(text, "z") {
		return time.UTC, true
	}
	m := offsetText.FindStringSubmatch(text)
	if m == nil {
		return nil, false
	}
	d, err := time.ParseDuration(m[1] + m[2] + "h" + (m[3] + "00")[:2] + "m")
	if err != nil || d.Abs() > 15*time.Hour {
		return nil, false
	}
	return time.FixedZone("UTC"+text, int(d.Seconds())), true
}
