package web

import (
	"net/http"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/core"
)

type object = map[string]any

var pathParts = regexp.MustCompile(`\{(\w+)\}`)

// openapi serves the OpenAPI document, which is generated from the route table.
func (*request) openapi() (any, error) { return openapi(), nil }

func openapi() object {
	s := schemas{}
	refused := described("The request failed.", "application/problem+json", s.of(reflect.TypeFor[problem](), false))
	paths := map[string]object{}
	for _, r := range routeTable() {
		if paths[r.path] == nil {
			paths[r.path] = object{}
		}
		responses := r.responses(s)
		responses["default"] = refused
		o := object{"summary": r.summary, "operationId": r.name(), "responses": responses}
		if !r.public {
			o["description"] = r.description()
		}
		if p := r.parameters(); len(p) > 0 {
			o["parameters"] = p
		}
		if r.in != nil {
			body := described("", "application/json", r.body(s))
			delete(body, "description")
			body["required"] = r.method == http.MethodPut && r.path != pathJob+"/pause" && r.path != pathCordon || r.aboutTasks() || r.path == pathTokens
			if r.path == pathCal {
				for _, file := range []string{"text/calendar", "text/plain"} {
					body["content"].(object)[file] = object{"schema": object{"type": "string"}} //nolint:forcetypeassert // described created this value
				}
			}
			o["requestBody"] = body
		}
		paths[r.path][strings.ToLower(r.method)] = o
	}
	return object{
		"openapi": "3.1.0",
		"info": object{
			"title": "belfry", "version": "1", "license": object{"name": "Apache-2.0", "identifier": "Apache-2.0"},
			"description": overallNotes,
		},
		"servers": []object{{"url": "."}}, "paths": paths,
		"components": object{"schemas": s, "securitySchemes": object{"token": object{"type": "http", "scheme": "bearer"}}},
		"security":   []object{{"token": []string{}}, {}},
	}
}

func described(text, media string, schema object) object {
	return object{"description": text, "content": object{media: object{"schema": schema}}}
}

// description returns the route's role and its notes, as Markdown.
func (r *route) description() string {
	return strings.TrimSpace("Needs the " + r.operation.Role().String() + " role.\n" + routeNotes[r.method+" "+r.path])
}

// name returns the route's operationId, such as get-jobs-id, for generated clients.
func (r *route) name() string {
	return strings.ToLower(r.method) + pathParts.ReplaceAllString(strings.NewReplacer("/", "-", ".", "-").Replace(r.path), "$1")
}

func (r *route) parameters() []object {
	var list []object
	for _, m := range pathParts.FindAllStringSubmatch(r.path, -1) {
		says := map[string]string{
			"id":   "The job ID, percent-encoded. If a proxy decodes paths, write each / as ~, and the ~ in a task's job ID as a comma.",
			"run":  "The run, as JOB@TIME, where JOB is written like a job ID in a path. Omit @TIME to select the job's latest run.",
			"at":   "An RFC 3339 timestamp.",
			"name": "The name, percent-encoded or with each / written as ~.",
		}
		list = append(list, object{"name": m[1], "in": "path", "required": true, "description": says[m[1]], "schema": object{"type": "string"}})
	}
	for _, name := range r.query {
		p := object{"name": name, "in": "query", "schema": object{"type": "string"}}
		switch name {
		case "limit", "line", "attempt":
			p["schema"] = object{"type": "integer", "minimum": 1}
		case "context":
			p["schema"] = object{"type": "integer", "minimum": 0, "maximum": 10}
		case "dry_run", "allow_empty", "manual":
			p["schema"] = object{"type": "boolean"}
		case "kind", "include", "exclude", "setting":
			p["schema"] = object{"type": "array", "items": object{"type": "string"}}
		case idempotencyHeader:
			p["description"] = "Makes the request safe to repeat. A repeat with the same client, key and content starts no new work."
		}
		if isHeader(name) {
			p["in"] = "header"
		}
		list = append(list, p)
	}
	return list
}

// body returns the schema of the request body. A job's ID is optional because the path contains it,
// and a patch has no required fields.
func (r *route) body(s schemas) object {
	t := reflect.TypeOf(r.in)
	if t != reflect.TypeFor[core.Job]() {
		return s.of(t, false)
	}
	body := s.fields(t, true)
	delete(body, "required")
	if r.method == http.MethodPut {
		body["required"] = []string{"schedule"}
	}
	return body
}

// statuses returns the route's success status codes.
func (r *route) statuses() []int {
	switch {
	case r.method == http.MethodPut && (r.path == pathJob || r.path == pathCal), r.method == http.MethodPost && r.path == pathTasks:
		return []int{http.StatusOK, http.StatusCreated}
	case r.method == http.MethodPost && (r.path == pathJob+"/runs" || r.path == pathTask+"/retry"):
		return []int{http.StatusAccepted}
	case r.method == http.MethodGet || r.out != nil:
		return []int{http.StatusOK}
	}
	return []int{http.StatusNoContent}
}

func (r *route) responses(s schemas) object {
	all := object{}
	for _, status := range r.statuses() {
		a := object{"description": http.StatusText(status)}
		switch {
		case r.path == "/events":
			s.of(reflect.TypeOf(r.out), false) // register the schema of each event's data
			a["content"] = object{"text/event-stream": object{"schema": object{"type": "string"}}}
		case r.path == pathDownload:
			a["content"] = object{"text/plain": object{"schema": object{"type": "string"}}}
		case r.out != nil:
			body := s.of(reflect.TypeOf(r.out), false)
			if r.method == http.MethodGet {
				body = object{"allOf": []object{body, s.named("Reading", object{
					"type": "object", "required": []string{"now"}, "properties": object{
						"now":       object{"type": "string", "format": "date-time", "description": "The current time on the store's clock."},
						"read_only": object{"type": "boolean", "description": "True if the client has read-only access."},
					},
				})}}
			}
			a["content"] = object{"application/json": object{"schema": body}}
		case r.method == http.MethodGet:
			a["content"] = object{"application/json": object{"schema": object{"type": "object"}}}
		}
		all[strconv.Itoa(status)] = a
	}
	return all
}
