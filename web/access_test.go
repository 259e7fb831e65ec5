package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/rpc"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// The team "zebra" is outside every scope in these tests. Its name must appear in no response.
const otherTeam = "zebra"

// scopes yields three scopes by name. The first is the only one that includes the team's group.
func scopes(yield func(string, admintype.Grant) bool) {
	_ = yield("prefix", admintype.Grant{Prefixes: []string{"ours/", "work~"}}) &&
		yield("queue", admintype.Grant{Queues: []string{core.DefaultQueue}, Handlers: []string{"work"}}) &&
		yield("handler", admintype.Grant{Handlers: []string{"work"}})
}

// newTeams returns a fixture with a job, a task, a calendar and an audit entry for each team. The other
// team's job has failed.
func newTeams(t *testing.T) *fixture {
	t.Helper()
	advanceTime(time.Hour - 5*time.Second) // simulated time costs no CPU until a pod runs
	b := newFixture(t, Options{Trust: nobody})
	ctx := core.WithActor(t.Context(), "setup")
	for team, handler := range map[string]string{"ours": "work", otherTeam: "bad"} {
		job := hourly(team+"/job", handler)
		job.Payload, job.Group, job.GroupLimit = core.JSON(team), team+"/group", 1
		err := b.s.Put(ctx, job)
		job.Timeout = time.Minute
		_, failed := b.s.Enqueue(ctx, core.Task{ID: team, Handler: handler, AtMostOnce: true})
		if err := errors.Join(err, failed, b.s.Put(ctx, job)); err != nil {
			t.Fatal(err)
		}
	}
	advanceTime(time.Minute)
	return b
}

// as returns the Authorization header of a new token.
func (b *fixture) as(name string, role admintype.Role, g admintype.Grant) []string {
	b.t.Helper()
	g.Role = role
	secret, err := admin.New(b.s).CreateToken(b.t.Context(), admintype.Token{Name: name, Grant: g})
	if err != nil {
		b.t.Fatal(err)
	}
	return []string{"Authorization", "Bearer " + secret}
}

// stream sends a request and ends it after a few seconds, in case it is an event stream.
func (b *fixture) stream(method, path, body string, header []string) *httptest.ResponseRecorder {
	ctx, cancel := context.WithTimeout(b.t.Context(), 3*time.Second)
	defer cancel()
	r := httptest.NewRequestWithContext(ctx, method, path, strings.NewReader(body))
	r.Header.Set(header[0], header[1])
	w := httptest.NewRecorder()
	b.handler.ServeHTTP(w, r)
	return w
}

// example returns a valid request for the route about the given team.
func example(r *route, team, handler string) (path, body string) {
	id, fire := team+"~job", time.Now().Truncate(time.Hour).UTC().Format(time.RFC3339)
	if strings.HasPrefix(r.path, pathTasks) {
		id = handler + "," + team
	}
	name := team + "~name"
	if r.path == pathQueueOverride {
		name = strings.Replace(team, "ours", core.DefaultQueue, 1)
	}
	path = strings.NewReplacer("{id}", id, "{run}", id+"@"+fire, "{at}", fire, "{name}", name).Replace(r.path)
	body = map[string]string{
		"PUT " + pathJob:                 `{"schedule": "every 1h", "handler": "` + handler + `"}`,
		"PATCH " + pathJob:               `{"timeout": "2m"}`,
		"POST " + pathJob + "/backfills": `{"from": "2000-01-01T00:00:00Z", "to": "2000-01-01T00:30:00Z"}`,
		"POST " + pathTasks:              `{"handler": "` + handler + `"}`,
		"POST " + pathTaskChanges:        `{"action": "retry", "state": "failed"}`,
		"PATCH " + pathTask:              `{"at": "2001-01-01T00:00:00Z"}`,
		"PUT " + pathCal:                 `{"days": [{"day": "2001-01-01"}]}`,
		"POST " + pathTokens:             `{"name": "new", "role": "admin"}`,
		"PUT " + pathHold:                `{"reason": "test"}`,
		"PUT " + pathGroupOverride:       `{"hold": true}`,
		"PUT " + pathQueueOverride:       `{"rate": "5/1s"}`,
	}[r.method+" "+r.path]
	return "/api/v1" + path, body
}

// TestHeavy_EveryRouteWithEveryRole tries each route with each role, with and without a scope, inside and
// outside that scope.
func TestHeavy_EveryRouteWithEveryRole(t *testing.T) {
	t.Parallel()
	for _, r := range routeTable() {
		need := r.operation.Role()
		if r.public != (r.path == "/session") || r.public != (need == 0) || !r.public && r.method != http.MethodGet && need == admintype.RoleViewer {
			t.Errorf("%s %s has no valid access rule", r.method, r.path)
		}
		if !r.public {
			t.Run(r.name(), func(t *testing.T) {
				t.Parallel()
				bubble.Test(t, func(t *testing.T) { checkRoute(t, &r) })
			})
		}
	}
}

func checkRoute(t *testing.T, r *route) {
	t.Helper()
	b := newTeams(t)
	need := r.operation.Role()
	inside, insideBody := example(r, "ours", "work")
	outside, outsideBody := example(r, otherTeam, "bad")
	if w := b.stream(r.method, inside, insideBody, []string{"Authorization", "Bearer belfry_wrong"}); w.Code != http.StatusUnauthorized {
		t.Errorf("a wrong token: %d", w.Code)
	}
	before, _ := b.s.Job(t.Context(), otherTeam+"/job")
	shared := r.method == http.MethodGet && (r.path == pathCal || r.path == "/groups/{name}") // every viewer may read these
	for role := admintype.RoleViewer; role <= admintype.RoleAdmin; role++ {
		for name, scope := range scopes {
			header := b.as(name+"-"+role.String(), role, scope)
			if inside != outside || insideBody != outsideBody {
				w := b.stream(r.method, outside, outsideBody, header)
				if !shared && w.Code != http.StatusForbidden && w.Code != http.StatusNotFound {
					t.Errorf("%v, outside the %s scope: %d %s", role, name, w.Code, w.Body)
				}
			}
			// Calendars and groups have no queue or handler, and these scopes never cover the whole cluster.
			byName := r.path == pathCal || r.path == pathGroupOverride
			allowed := role >= need && need != admintype.RoleAdmin && (!byName || r.method == http.MethodGet || name == "prefix")
			w := b.stream(r.method, inside, insideBody, header)
			if (w.Code == http.StatusForbidden) == allowed || w.Code >= http.StatusInternalServerError || strings.Contains(w.Body.String(), otherTeam) {
				t.Errorf("%v, inside the %s scope: %d %s", role, name, w.Code, w.Body)
			}
			b.put(hourly("ours/job", "work")) // in case the request has deleted it
		}
	}
	if after, _ := b.s.Job(t.Context(), otherTeam+"/job"); after.Version != before.Version {
		t.Errorf("the other team's job has changed: %+v", after)
	}
	for role := admintype.RoleViewer; role <= admintype.RoleAdmin; role++ {
		if w := b.stream(r.method, outside, outsideBody, b.as(role.String(), role, admintype.Grant{})); (w.Code == http.StatusForbidden) == (role >= need) {
			t.Errorf("%v without a scope: %d %s", role, w.Code, w.Body)
		}
	}
}

// handlerTransport passes requests to a handler.
type handlerTransport struct{ http.Handler }

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Result(), nil
}

func (b *fixture) remote(header []string) *rpc.Client {
	return &rpc.Client{
		URL: "http://localhost", Token: strings.TrimPrefix(header[1], "Bearer "), HTTP: &http.Client{Transport: handlerTransport{b.handler}},
		Watch:       func(_ context.Context, wait func() error) error { return wait() },
		Unreachable: func(err error) error { return err },
	}
}

// fill sets every job ID in v to the other team's job, and reports whether v has such a field.
func fill(v reflect.Value) bool {
	switch to := v.Addr().Interface().(type) {
	case *string:
		*to = otherTeam + "/job"
	case *[]string:
		*to = []string{otherTeam + "/job"}
	case *core.Job:
		*to = hourly(otherTeam+"/job", "work")
	case *[]core.Job:
		*to = []core.Job{hourly(otherTeam+"/job", "work")}
	case *core.Task:
		*to = core.Task{Handler: "bad"}
	case *[]core.Task:
		*to = []core.Task{{Handler: "bad"}}
	case *core.TaskQuery:
		to.State = core.TaskFailed
	case *core.TaskChange:
		to.Action, to.State = core.DeleteTasks, core.TaskFailed
	case *core.Calendar:
		*to = core.Calendar{Name: otherTeam, Days: []core.DayOff{{Day: 12000}}}
	case *admintype.Hold:
		to.Reason = "test"
	case *core.Override:
		*to = core.Override{Group: otherTeam + "/group", Hold: true}
	case *admintype.Token:
		to.Name, to.Role = "new", admintype.RoleAdmin
	default:
		return v.Kind() == reflect.Struct && v.FieldByName("Job").IsValid() && fill(v.FieldByName("Job"))
	}
	return true
}

// TestEveryCallWithEveryRole aims each method of the CLI's protocol at another team's job.
func TestEveryCallWithEveryRole(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newTeams(t)
		before, _ := b.s.Job(t.Context(), otherTeam+"/job")
		for role := admintype.RoleViewer; role <= admintype.RoleAdmin; role++ {
			for name, scope := range scopes {
				c := reflect.ValueOf(b.remote(b.as(name+"-"+role.String(), role, scope)))
				for m := range c.Type().Methods() {
					performed, known := rpc.Methods()[m.Name]
					need := performed.Role()
					if !known && m.Name != "Edit" {
						t.Fatalf("%s has no access rule", m.Name)
					}
					for _, aimed := range []bool{false, true} {
						text, err := callWith(t.Context(), c.Method(m.Index), aimed)
						if !slices.Contains([]string{"Resolve", "PutAll", "RunNow", "RunWithParams"}, m.Name) && strings.Contains(text, otherTeam) { // these return their argument
							t.Errorf("%s as %v in the %s scope returns %s", m.Name, role, name, text)
						}
						if role < need && !errors.Is(err, core.ErrRefused) || strings.Contains(text, "no luck") || strings.Contains(text, "/group") && !strings.Contains(text, "ours/group") {
							t.Errorf("%s as %v in the %s scope: %s, %v", m.Name, role, name, text, err)
						}
					}
				}
			}
		}
		after, _ := b.s.Job(t.Context(), otherTeam+"/job")
		if n, err := b.s.CountFailedTasks(t.Context(), 9); n != 1 {
			t.Errorf("the other team has %d failed tasks instead of 1: %v", n, err)
		}
		tokens, _ := admin.New(b.s).Tokens(t.Context())
		calendars, _ := b.s.Calendars(t.Context())
		m, _ := admin.New(b.s).Maintenance(t.Context())
		if after.Version != before.Version || len(calendars)+len(m.Holds)+len(m.Overrides) > 0 || slices.ContainsFunc(tokens, func(t admintype.Token) bool { return t.Name == "new" }) {
			t.Errorf("a call had an effect outside its scope: %+v %v %v %v", after, tokens, calendars, m)
		}
	})
}

// callWith calls a client's method with zero arguments or with the other team's job. It returns the
// results as JSON.
func callWith(ctx context.Context, method reflect.Value, aimed bool) (text string, err error) { //nolint:revive // selects the arguments
	args := []reflect.Value{reflect.ValueOf(ctx)}
	for i := 1; i < method.Type().NumIn(); i++ {
		arg := reflect.New(method.Type().In(i)).Elem()
		if arg.Kind() == reflect.Func {
			arg.Set(reflect.ValueOf(func(j *core.Job) error { text += j.ID; return nil }))
		} else if aimed {
			fill(arg)
		}
		args = append(args, arg)
	}
	call := method.Call
	if method.Type().IsVariadic() {
		call = method.CallSlice
	}
	add := func(values ...reflect.Value) {
		for _, v := range values {
			if failure, ok := reflect.TypeAssert[error](v); ok {
				err = failure
			} else if data, bad := json.Marshal(v.Interface()); bad == nil {
				text += string(data)
			} else {
				text += fmt.Sprintf("%+v", v)
			}
		}
	}
	if results := call(args); results[0].Kind() != reflect.Func {
		add(results...)
	} else {
		for item, failure := range results[0].Seq2() {
			add(item, failure)
		}
	}
	return text, err
}

// TestIndirectAccess tries to affect another team through a job that is in the scope.
func TestIndirectAccess(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newTeams(t)
		scope := admintype.Grant{Prefixes: []string{"ours/"}, Queues: []string{core.DefaultQueue}}
		editor, operator := b.as("editor", admintype.RoleEditor, scope), b.as("operator", admintype.RoleOperator, scope)
		const days = `{"days": [{"day": "2001-01-01"}]}`
		b.read("PUT", "/api/v1/calendars/ours~used", days, editor...)
		user := hourly(otherTeam+"/user", "bad")
		user.DaysOff = []string{"ours/used"}
		b.put(user)
		for _, c := range []struct {
			header             []string
			method, path, body string
			want               int
		}{
			{editor, "PATCH", "jobs/ours~job", `{"on_success": ["zebra/job"]}`, 403},
			{editor, "PATCH", "jobs/ours~job", `{"on_failure": ["zebra/future"]}`, 403},
			{editor, "PATCH", "jobs/ours~job", `{"group": "zebra/group"}`, 403},
			{editor, "PATCH", "jobs/ours~job", `{"queue": "zebra"}`, 403},
			{editor, "PATCH", "jobs/ours~job", `{"on_end": ["ours/next"], "group": "ours/other"}`, 200},
			{editor, "PUT", "calendars/ours~used", days, 403},
			{editor, "PUT", "calendars/holidays", days, 403},
			{editor, "POST", "jobs/ours~job/runs", `{"payload": 1}`, 202},
			{operator, "POST", "jobs/ours~job/runs", `{"payload": 1}`, 403},
			{operator, "POST", "jobs/ours~job/runs", "", 202},
		} {
			if w := b.send(c.method, "/api/v1/"+c.path, c.body, c.header...); w.Code != c.want {
				t.Errorf("%s %s %s: %d, want %d: %s", c.method, c.path, c.body, w.Code, c.want, w.Body)
			}
		}
		if w := b.send("GET", "/metrics", "", b.as("prefix", admintype.RoleViewer, admintype.Grant{Prefixes: scope.Prefixes})...); w.Code != http.StatusForbidden {
			t.Errorf("a scoped token without a queue reads the metrics: %d", w.Code)
		}
		if all, ours := b.read("GET", "/api/v1/overview", "", b.as("all", admintype.RoleViewer, admintype.Grant{})...), b.read("GET", "/api/v1/overview", "", editor...); all["jobs"] != 3.0 || ours["jobs"] != 1.0 || ours["failed_tasks"] != 0.0 {
			t.Errorf("the counts are %v without a scope, and %v with one", all["jobs"], ours)
		}
	})
}

// TestRevocationEndsStreams revokes a token through another server.
func TestRevocationEndsStreams(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{Token: "shared"})
		header := b.as("ci", admintype.RoleViewer, admintype.Grant{})
		browser := b.signIn(strings.TrimPrefix(header[1], "Bearer "))
		ended := make(chan time.Time)
		for _, h := range [][]string{header, browser} {
			go func() { b.send("GET", "/api/v1/events", "", h...); ended <- time.Now() }()
		}
		time.Sleep(time.Minute)
		other, err := core.New(b.store, nil)
		if err == nil {
			err = admin.New(other).RevokeToken(t.Context(), "ci")
		}
		if err != nil {
			t.Fatal(err)
		}
		revoked := time.Now()
		for range 2 {
			if took := (<-ended).Sub(revoked); took < 0 || took > 5*time.Second {
				t.Errorf("the stream ended after %v", took)
			}
		}
		if w := b.send("GET", "/api/v1/jobs", "", browser...); w.Code != http.StatusUnauthorized {
			t.Errorf("a revoked token: %d", w.Code)
		}
		b.read("GET", "/api/v1/tokens", "", "Authorization", "Bearer shared")
		b.read("GET", "/api/v1/jobs", "", (&fixture{t: t, s: other}).as("at-once", admintype.RoleViewer, admintype.Grant{})...)
	})
}

func TestProxyIdentity(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{Identity: func(r *http.Request) (string, []string) { return r.Header.Get("U"), strings.Fields(r.Header.Get("G")) }})
		b.put(hourly("a/job", "work"), hourly("b/job", "work"))
		for _, token := range []admintype.Token{
			{Name: "team-a", Groups: []string{"a"}, Role: admintype.RoleOperator, Prefixes: []string{"a/"}},
			{Name: "auditor", Users: []string{"ann"}, Role: admintype.RoleViewer, Expires: time.Now().Add(time.Minute)},
		} {
			if secret, err := admin.New(b.s).CreateToken(t.Context(), token); secret != "" || err != nil {
				t.Fatal(secret, err)
			}
		}
		check := func(user, groups string, want [3]int) {
			t.Helper()
			status := func(method, path string) int {
				return b.send(method, "/api/v1/jobs/"+path, "", "U", user, "G", groups).Code
			}
			if got := [3]int{status("PUT", "a~job/pause"), status("GET", "b~job"), status("PUT", "b~job/pause")}; got != want {
				t.Errorf("user %q in the groups %q: %v, want %v", user, groups, got, want)
			}
		}
		check("", "a", [3]int{401, 401, 401})
		check("bob", "x", [3]int{403, 403, 403})
		check("bob", "x a", [3]int{204, 403, 403})
		check("ann", "a", [3]int{204, 200, 403})
		time.Sleep(time.Minute)
		check("ann", "a", [3]int{204, 403, 403})
	})
}

// TestCheckJobAppliesToCalls checks that the CLI's protocol cannot bypass a host program's validation.
func TestCheckJobAppliesToCalls(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{CheckJob: func(*core.Job) error { return &core.FieldError{Field: "handler", Problem: "not allowed"} }})
		b.put(hourly(otherTeam+"/job", "work"))
		c := reflect.ValueOf(b.remote([]string{"", ""}))
		for _, name := range []string{"Create", "Put", "PutAll", "Edit", "RunWith", "Enqueue"} {
			if _, err := callWith(t.Context(), c.MethodByName(name), true); err == nil || !strings.Contains(err.Error(), "not allowed") {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}
