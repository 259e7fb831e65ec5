package importer

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A unit holds the directives of a systemd unit, keyed by "Section.Name". Reading a directive marks
// it as handled. The report method lists the directives that were not handled.
type unit struct {
	name      string
	found     bool // the input has the unit's main file
	values    map[string][]string
	handled   map[string]bool
	malformed []string
}

// harmlessDirective matches the directives that affect neither a job's behavior nor its schedule.
var harmlessDirective = regexp.MustCompile(`^(?:Install\..*|Unit\.(?:Description|Documentation)=.*|` +
	`Timer\.(?:AccuracySec|RemainAfterElapse)=.*|Service\.Syslog(?:Identifier|Facility|Level)=.*|` +
	`Service\.(?:Standard(?:Output|Error)=(?:journal|syslog|inherit)|StandardInput=null|(?:Restart|RemainAfterExit)=no))$`)

// timeKeys lists the directives that schedule a timer. An empty value for any of them resets all of
// them.
func timeKeys() []string {
	return strings.Fields("Timer.OnCalendar Timer.OnUnitActiveSec Timer.OnUnitInactiveSec " +
		"Timer.OnBootSec Timer.OnStartupSec Timer.OnActiveSec")
}

// apply adds the directives of a file.
func (u *unit) apply(f unitFile) {
	section := ""
	for _, line := range f.statements() {
		key, value, found := strings.Cut(line, "=")
		switch {
		case line[0] == '[' && strings.HasSuffix(line, "]"):
			section = line[1 : len(line)-1]
		case !found || section == "":
			u.malformed = append(u.malformed, line)
		default:
			u.set(section+"."+strings.TrimSpace(key), strings.TrimSpace(value))
		}
	}
}

func (u *unit) set(key, value string) {
	switch {
	case key == "Service.TimeoutSec":
		u.set("Service.TimeoutStartSec", value)
	case value != "":
		u.values[key] = append(u.values[key], value)
	case slices.Contains(timeKeys(), key):
		for _, k := range timeKeys() {
			delete(u.values, k)
		}
	case key == "Service.CapabilityBoundingSet": // An empty set is a restriction, not a reset.
		u.values[key] = []string{""}
	default:
		delete(u.values, key)
	}
}

// all returns the values of a directive and marks it as handled. The caller must convert or report
// the values.
func (u *unit) all(key string) []string {
	u.handled[key] = true
	return u.values[key]
}

// last returns the last value of a directive, which overrides earlier values, and marks the
// directive as handled.
func (u *unit) last(key string) string {
	if values := u.all(key); len(values) > 0 {
		return values[len(values)-1]
	}
	return ""
}

// isTrue reads a boolean directive. An invalid value is false and is reported.
func (u *unit) isTrue(key string) bool {
	switch strings.ToLower(u.last(key)) {
	case "1", "yes", "true", "on", "y", "t":
		return true
	case "0", "no", "false", "off", "n", "f":
	default:
		u.handled[key] = false
	}
	return false
}

// report adds remarks for everything that is neither handled nor harmless.
func (u *unit) report(e *Entry) {
	var left []string
	for _, key := range slices.Sorted(maps.Keys(u.values)) {
		_, name, _ := strings.Cut(key, ".")
		for _, value := range u.values[key] {
			if strings.HasPrefix(name, "SetCredential") || name == "Environment" {
				value = "..." // Hide secrets, because remarks go to standard error, which is often logged.
			}
			if !u.handled[key] && !harmlessDirective.MatchString(key+"="+value) {
				left = append(left, name+"="+value)
			}
		}
	}
	if len(left) > 0 {
		e.remark("these directives of %s are not imported: %s", u.name, strings.Join(left, ", "))
	}
	if len(u.malformed) > 0 {
		e.remark("these lines of %s are ignored because they are not directives in a section: %q", u.name, u.malformed)
	}
}

// service returns the name of the unit that a timer starts.
func (u *unit) service() string {
	_, instance, _ := strings.Cut(u.stem(), "@")
	name := strings.NewReplacer("%i", instance, "@.", "@"+instance+".").Replace(u.last("Timer.Unit"))
	return cmp.Or(u.specifiers(new(Entry), name), u.stem()+".service")
}

// stem returns the unit's name without its type suffix, such as ".timer".
func (u *unit) stem() string { return strings.TrimSuffix(u.name, path.Ext(u.name)) }

var (
	specifier  = regexp.MustCompile(`%[%A-Za-z0-9]`)
	nameEscape = regexp.MustCompile(`\\x[0-9a-fA-F]{2}`)
)

// specifiers expands the systemd specifiers, such as %i, that depend only on the unit's name. Any
// other specifier leaves the entry out.
func (u *unit) specifiers(e *Entry, text string) string {
	prefix, instance, _ := strings.Cut(u.stem(), "@")
	final := prefix[strings.LastIndex(prefix, "-")+1:]
	return specifier.ReplaceAllStringFunc(text, func(ref string) string {
		value := map[string]string{
			"%%": "%", "%n": u.name, "%N": u.stem(), "%i": instance, "%I": unescapeName(instance),
			"%p": prefix, "%P": unescapeName(prefix), "%j": final, "%J": unescapeName(final),
		}[ref]
		if value == "" {
			e.leaveOut("belfry cannot expand the systemd specifier %s; replace it with its value", ref)
		}
		return cmp.Or(value, ref)
	})
}

// unescapeName reverses systemd-escape.
func unescapeName(name string) string {
	return nameEscape.ReplaceAllStringFunc(strings.ReplaceAll(name, "-", "/"), func(escape string) string {
		if text, err := strconv.Unquote(`"` + escape + `"`); err == nil {
			return text
		}
		return escape
	})
}
