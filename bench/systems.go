package bench

import (
	"fmt"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/core"
)

// An Entrant is a system under test in a comparison: either belfry on a particular store, or
// another scheduler.
type Entrant struct {
	Name    string // display name
	Address string // store address, in the format of [Config.Address]
	Program string // program that benchmarks the scheduler called Name, such as bench/peers; empty for belfry

	Build string // path of another belfry binary that replaces the program of [Config.Command]; empty for this binary
}

// ParseEntrant parses the name or address of a system under test, such as "memory", "redis",
// "raft:3", a URL or "NAME=URL". It returns [core.ErrInvalid] for unrecognized text.
//
// If the start argument is true, the text may be any name that [Servers] returns, and the benchmark
// will start that server. If the argument is false, "redis" and "etcd" refer to existing servers at
// the default local addresses.
func ParseEntrant(text string, start bool) (Entrant, error) {
	if name, address, named := strings.Cut(text, "="); named && !strings.ContainsAny(name, ":/?") && name != "" {
		e, err := ParseEntrant(address, start)
		e.Name = name
		return e, err
	}
	known := slices.Contains(Servers(), text)
	switch {
	case known && start:
		return Entrant{Name: nameOf(text), Address: startPrefix + text}, nil
	case strings.Contains(text, "://"), isEmbedded(text):
		return Entrant{Name: nameOf(text), Address: text}, nil
	case text == "memory" || known && backend.Full(text) != text:
		return Entrant{Name: text, Address: text}, nil
	case known:
		return Entrant{}, &core.FieldError{Field: "backends", Problem: fmt.Sprintf("%q is available only if the benchmark starts the server", text), Remedy: `add "--start"`}
	}
	return Entrant{}, &core.FieldError{
		Field: "backends", Problem: fmt.Sprintf("%q is not a known backend", backend.Redact(text)), Remedy: `use "memory", "raft:1", "raft:3" or a URL, or add "--start" and name one of these servers: ` + strings.Join(Servers(), ", "),
	}
}

// nameOf returns the display name for an address. It removes secrets and the query string, and
// turns "raft:3" into "raft, 3 voters".
func nameOf(address string) string {
	if address == etcdCluster {
		return "etcd, 3 members"
	}
	if number, some := strings.CutPrefix(address, "raft:"); some && isEmbedded(address) {
		if number == "1" {
			return "raft, 1 voter"
		}
		return "raft, " + number + " voters"
	}
	shown, _, _ := strings.Cut(backend.Redact(address), "?")
	return shown
}

// Scheme returns the URL scheme of the system's store.
func (e Entrant) Scheme() string { return schemeOf(e.Address) }

func (e Entrant) inProcess() bool { return isMemory(backend.Full(e.Address)) }

// canFreeze reports whether the benchmark starts the store's process and can therefore freeze it.
func (e Entrant) canFreeze() bool {
	return strings.HasPrefix(e.Address, startPrefix) || isEmbedded(e.Address)
}

// fits reports whether there are enough pods for the requested number of Raft members.
func (e Entrant) fits(pods int) bool {
	_, err := raftMembers(e.Address, pods)
	return err == nil
}

// subject describes the system for a figure. The facts are the server's version and settings.
func (e Entrant) subject(version string, facts []figure.Fact) figure.Subject {
	if e.Program != "" {
		return figure.Subject{Name: e.Name}
	}
	s := figure.Subject{Name: figure.Belfry, Version: version, Store: e.Name}
	s.Tell(facts)
	if isEmbedded(e.Address) {
		s.StoreIs = strings.TrimSpace("hashicorp/raft " + ModuleVersion("github.com/hashicorp/raft"))
	}
	return s
}

// ModuleVersion returns the version of a module linked into this binary, or "" if it is unknown.
func ModuleVersion(module string) string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	for _, d := range info.Deps {
		if d.Path == module {
			return d.Version
		}
	}
	return ""
}
