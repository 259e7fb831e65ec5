package authz

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

const (
	// NamespaceMark ends a team's part of a name, as in "billing/invoices".
	NamespaceMark = "/"

	// afterNamespace sorts after every character of an ID.
	afterNamespace = "\U0010FFFF"

	// firstHandlerPage is the number of records that are read after a range of keys was skipped.
	firstHandlerPage = 8
)

// generatedID matches the result of keyspace.NewTaskID, also if RunWith has extended it. No client
// has chosen such an ID, so a match with a prefix would be an accident.
var generatedID = regexp.MustCompile(`^[uv][0-9a-v]{23}($|` + jobdef.RunOfInfix + `)`)

// isSharedHandler reports whether the own IDs of a handler's tasks decide whose tasks they are.
//
// A handler such as "billing/send" already puts its tasks under one team's prefix, and no task may
// belong to two teams. A name with RunOfInfix would make a task pass for a run of another job.
func isSharedHandler(name string) bool {
	return name != "" && !strings.Contains(name, NamespaceMark) && !strings.Contains(name, jobdef.RunOfInfix)
}

// hasPrefixOfTask reports whether id is the job ID of a task whose own ID has a prefix of g.
func (g *Grant) hasPrefixOfTask(id string) bool {
	handler, own, isTask := strings.Cut(id, keyspace.TaskMark)
	return isTask && isSharedHandler(handler) && g.hasPrefixOf(own) && !generatedID.MatchString(own)
}

// DenyID returns the error for an event whose job ID is outside the scope. It depends only on the
// request, so it does not reveal whether the job exists.
func (a Access) DenyID(role admintype.Role, id string, event *step.Event) error {
	enqueues := event.Task && (event.Create || event.Debounces())
	if !enqueues || !a.Allows(role) {
		return a.Deny(role, "this job")
	}
	handler, _, _ := strings.Cut(id, keyspace.TaskMark)
	switch {
	case !isSharedHandler(handler):
		return WithRemedy(a.Deny(role, "the tasks of the handler %q", handler),
			"use a handler whose name has no slash, or starts with one of the token's prefixes")
	case event.UniqueID:
		return WithRemedy(a.Deny(role, "a task without an ID"), "set an ID that starts with one of the token's prefixes")
	}
	return WithRemedy(a.Deny(role, "this task ID"), "use an ID that starts with one of the token's prefixes")
}

// listsByPrefix reports whether every grant of a is limited to some prefixes.
func (a Access) listsByPrefix() bool {
	return len(a) > 0 && !slices.ContainsFunc(a, func(g admintype.Grant) bool { return len(g.Prefixes) == 0 })
}

// sharedHandlers returns the shared handlers that may have tasks in the range of q. It skips over
// each handler's tasks and each namespace, so its cost does not depend on their sizes.
func sharedHandlers(ctx context.Context, store storeio.Store, q Range) ([]string, error) {
	if handler, _, isTask := strings.Cut(q.Prefix, keyspace.TaskMark); isTask {
		return slices.DeleteFunc([]string{handler}, func(name string) bool { return !isSharedHandler(name) }), nil
	}
	list := storetype.ListQuery{Prefix: keyspace.JobPrefix + q.Prefix, Limit: firstHandlerPage}
	if q.After != "" {
		list.After = keyspace.JobPrefix + q.After
	}

	var handlers []string
	for {
		recs, err := store.List(ctx, list)
		if err != nil || len(recs) == 0 {
			return slices.Compact(handlers), err
		}
		for i := range recs {
			handler, _, isTask := strings.Cut(strings.TrimPrefix(recs[i].Key, keyspace.JobPrefix), keyspace.TaskMark)
			if isTask && isSharedHandler(handler) {
				handlers = append(handlers, handler)
			}
		}

		last := recs[len(recs)-1].Key
		list.After = keyspace.JobPrefix + EndOfRange(strings.TrimPrefix(last, keyspace.JobPrefix))
		if list.After == last {
			list.Limit = min(2*list.Limit, storetype.MaxBatch)
		} else {
			list.Limit = max(list.Limit/2, firstHandlerPage)
		}
	}
}

// EndOfRange returns a string that sorts after the namespace or the handler's tasks that id belongs
// to, and before all later IDs. It returns id if the job belongs to neither.
func EndOfRange(id string) string {
	name, _, isTask := strings.Cut(id, keyspace.TaskMark)
	if namespace, _, ok := strings.Cut(name, NamespaceMark); ok {
		return namespace + NamespaceMark + afterNamespace
	}
	if isTask {
		return name + keyspace.AfterTaskMark
	}
	return id
}
