package web

import (
	"encoding/json"
	"errors"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jsontag"
)

const (
	dryRunParameter = "dry_run"
	paramsAdvice    = `send a job's parameters in the JSON body, as {"params": {"NAME": "VALUE"}}`
)

// checkPlacement rejects a change that has a body field in its query, a query parameter in its body, or
// an unsupported dry_run. Ignoring such a parameter would make a different change than the client asked
// for. A selective route rejects every other unknown parameter too, because the change could be wider
// without it. The other routes ignore those, because proxies and clients add their own.
func (q *request) checkPlacement(to *route) error {
	var errs []error
	reject := func(name, problem, remedy string) {
		errs = append(errs, &core.FieldError{Field: name, Problem: problem, Remedy: remedy})
	}
	check := func(name string, accepted, other []string, place string) {
		switch {
		case slices.Contains(accepted, name):
		case slices.Contains(other, name):
			reject(name, "this parameter is in the wrong part of the request", "move it to the "+place)
		case name == dryRunParameter:
			reject(name, "this request has no dry run", "remove the parameter to make the change")
		case to.selective:
			reject(name, "this request has no such parameter", to.inputAdvice())
		}
	}

	if _, err := url.ParseQuery(q.URL.RawQuery); err != nil && to.selective { // q.query lacks the invalid pairs
		reject("query", "the query string is invalid", to.inputAdvice())
	}
	for _, name := range slices.Sorted(maps.Keys(q.query)) {
		check(name, to.queryParameters(), bodyFields(to.in), "JSON body")
	}
	if to.in == nil { // the other routes reject unknown body fields when they decode the body
		var body map[string]json.RawMessage
		if data, err := q.body(); (err != nil || json.Unmarshal(data, &body) != nil) && to.selective {
			reject("body", "this request takes no body", to.inputAdvice())
		}
		for _, name := range slices.Sorted(maps.Keys(body)) {
			check(name, nil, to.queryParameters(), "query string")
		}
	}
	return errors.Join(errs...)
}

// queryParameters returns the names in r.query that are not headers.
func (r *route) queryParameters() []string {
	return slices.DeleteFunc(slices.Clone(r.query), isHeader)
}

// isHeader reports whether a name in [route.query] is a header.
func isHeader(name string) bool { return strings.HasPrefix(name, "If-") || name == idempotencyHeader }

// inputAdvice returns the remedy for input that the route does not take.
func (r *route) inputAdvice() string {
	switch query, body := r.queryParameters(), bodyFields(r.in); {
	case slices.Contains(body, "params"):
		return paramsAdvice
	case len(query) > 0:
		return "use only these query parameters: " + strings.Join(query, ", ")
	case len(body) > 0:
		return "use only these fields of the JSON body: " + strings.Join(body, ", ")
	}
	return "remove it to make the whole change"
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
