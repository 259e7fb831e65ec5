package operation

import (
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
)

// A reach says which kinds of scope the Scheduler accepts for an operation. It accepts a grant
// without a scope for every operation.
type reach int

const (
	byJob        reach = iota // any scope that includes the job
	byName                    // the prefixes of a scope, because the object has no queue or handler
	wholeQueue                // a scope that has only queues
	wholeCluster              // no scope
)

// A Scope limits an operation to the objects that match each list that is not empty. See
// [admintype.Grant].
type Scope struct {
	Prefixes []string `json:"prefixes,omitempty"`
	Queues   []string `json:"queues,omitempty"`
	Handlers []string `json:"handlers,omitempty"`
}

// scopeOf returns the part of a grant's scope that applies, and reports whether the grant is usable.
func (r reach) scopeOf(g *admintype.Grant) (Scope, bool) {
	unlimited := len(g.Prefixes)+len(g.Queues)+len(g.Handlers) == 0
	switch r {
	case byJob:
		return Scope{Prefixes: g.Prefixes, Queues: g.Queues, Handlers: g.Handlers}, true
	case byName:
		return Scope{Prefixes: g.Prefixes}, unlimited || len(g.Prefixes) > 0
	case wholeQueue:
		return Scope{Queues: g.Queues}, len(g.Prefixes)+len(g.Handlers) == 0
	case wholeCluster:
		return Scope{}, unlimited
	}
	return Scope{}, false
}

// Permitted maps the name of each operation that writes to the scopes in which access allows it. The
// list is empty if access never allows the operation. The result lets a client hide what the server
// would refuse, and enforces nothing.
func Permitted(access admin.Access) map[string][]Scope {
	all := map[string][]Scope{}
	for o, r := range rules {
		if !o.Writes() {
			continue
		}
		scopes := []Scope{}
		for i := range access {
			scope, usable := r.reach.scopeOf(&access[i])
			if usable && access[i].Role >= r.role {
				scopes = append(scopes, scope)
			}
		}
		all[r.name] = scopes
	}
	return all
}

// Name returns the key of an operation that writes in the result of [Permitted].
func (o Operation) Name() string { return rules[o].name }
