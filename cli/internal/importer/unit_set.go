package importer

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// A unitSet holds all input files by owner, and combines them into units as systemd does.
type unitSet struct {
	files map[string][]unitFile
	used  map[string]bool
}

func newUnitSet(inputs []Unit) *unitSet {
	s := &unitSet{files: make(map[string][]unitFile), used: make(map[string]bool)}
	for _, input := range inputs {
		for _, f := range input.files() {
			s.files[f.owner] = append(s.files[f.owner], f)
		}
	}
	return s
}

// Services maps the name of each timer in inputs to the name of the unit that it starts.
func Services(inputs []Unit) map[string]string {
	s, services := newUnitSet(inputs), make(map[string]string)
	for _, name := range s.timers() {
		services[name] = s.load(name).service()
	}
	return services
}

// Template returns the template name of an instantiated unit, such as save@.service for
// save@sales.service. It returns other names unchanged.
func Template(name string) string {
	if prefix, _, ok := strings.Cut(name, "@"); ok {
		return prefix + "@" + path.Ext(name)
	}
	return name
}

// DropInOwners returns the names whose ".d" directories apply to a unit, least specific first.
func DropInOwners(name string) []string {
	ext := path.Ext(name)
	owners := []string{strings.TrimPrefix(ext, ".")}
	prefix, _, _ := strings.Cut(name, "@")
	for i, c := range prefix {
		if c == '-' {
			owners = append(owners, prefix[:i+1]+ext)
		}
	}
	return slices.Compact(append(owners, Template(name), name))
}

// timers returns the sorted names of the timers. It omits a template if the input also has an
// instance of that template.
func (s *unitSet) timers() []string {
	names := make(map[string]bool)
	for name, files := range s.files {
		shared := name == "timer" || strings.HasSuffix(name, "-.timer")
		if !shared && (path.Ext(name) == ".timer" || slices.Contains(files[0].lines, "[Timer]")) {
			names[name] = true
		}
	}
	for name := range names {
		if Template(name) != name {
			delete(names, Template(name))
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// load reads a unit's main file or template, and then its drop-ins in the order of their names.
func (s *unitSet) load(name string) *unit {
	files := make(map[string]unitFile)
	for _, owner := range DropInOwners(name) {
		s.used[owner] = true
		for _, f := range s.files[owner] {
			files[f.dropIn] = f
		}
	}
	u := &unit{name: name, values: make(map[string][]string), handled: make(map[string]bool)}
	_, u.found = files[""]
	for _, key := range slices.Sorted(maps.Keys(files)) {
		u.apply(files[key])
	}
	return u
}

// unused returns the owners of the files that no loaded unit includes.
func (s *unitSet) unused() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.files)), func(name string) bool { return s.used[name] })
}
