package web

import (
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"slices"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jsontag"
)

const dryRunParameter = "dry_run"

// checkPlacement rejects a change that has a body field in its query, a query parameter in its body, or
// an unsupported dry_run. Ignoring such a parameter would make a different change than the client asked
// for. Other unknown query parameters are ignored, because proxies and clients add their own.
func (q *request) checkPlacement(to *route) error {
	var errs []error
	check := func(name string, accepted, other []string, place string) {
		switch {
		case slices.Contains(accepted, name):
		case slices.Contains(other, name):
			errs = append(errs, &core.FieldError{Field: name, Problem: "this parameter is in the wrong part of the request", Remedy: "move it to the " + place})
		case name == dryRunParameter:
			errs = append(errs, &core.FieldError{Field: name, Problem: "this request has no dry run", Remedy: "remove the parameter to make the change"})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(q.query)) {
		check(name, to.query, bodyFields(to.in), "JSON body")
	}
	if to.in == nil { // the other routes reject unknown body fields when they decode the body
		var body map[string]json.RawMessage
		if data, err := q.content(); err == nil && json.Unmarshal(data, &body) == nil {
			for _, name := range slices.Sorted(maps.Keys(body)) {
				check(name, nil, to.query, "query string")
			}
		}
	}
	return errors.Join(errs...)
}

// bodyFields returns the JSON names of the fields of a route's request body.
func bodyFields(in any) (names []string) {
	if in == nil {
		return nil
	}
	for _, field := range jsontag.Fields(reflect.TypeOf(in)) {
		names = append(names, field.Name)
	}
	return names
}
