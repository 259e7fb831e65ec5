package importer

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// guardDirective matches the directives without which a job would be unsafe. They decide whether the
// command runs or which files its paths refer to, or they clean up after it.
var guardDirective = regexp.MustCompile(`^(?:Unit\.(?:Condition\w+|Assert\w+|Requires|Requisite|BindsTo|Conflicts|RequiresMountsFor)|` +
	`Service\.(?:ExecCondition|ExecStop|ExecStopPost|RootDirectory|RootImage|MountImages|BindPaths|BindReadOnlyPaths|` +
	`TemporaryFileSystem|InaccessiblePaths|ReadOnlyPaths))$`)

// bootTargets matches a dependency on targets that every running machine has reached or never reaches.
var bootTargets = regexp.MustCompile(`^(?:(?:network|network-online|local-fs|time-sync|basic|sysinit|multi-user|shutdown)\.target\s*)+$`)

// checkGuards leaves the entry out if the unit has a guard, or may have one in a file that is missing.
func (u *unit) checkGuards(e *Entry) {
	if !u.found {
		e.leaveOut("only drop-ins of %s were read; pass its main file too", u.name)
	}
	var guards []string
	for _, key := range slices.Sorted(maps.Keys(u.values)) {
		_, name, _ := strings.Cut(key, ".")
		for _, value := range u.values[key] {
			ownService := name == "Requires" && value == u.service() // a common line in timers, which guards nothing
			if guardDirective.MatchString(key) && !bootTargets.MatchString(value) && !ownService {
				guards = append(guards, name+"="+value)
			}
		}
	}
	if len(guards) > 0 {
		e.leaveOut("the job would run without these directives of %s: %s; move their work into the command and remove them",
			u.name, strings.Join(guards, ", "))
	}
}
