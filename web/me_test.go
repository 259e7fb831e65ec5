package web

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/operation"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func (b *fixture) me(headers ...string) meResponse {
	b.t.Helper()
	var me meResponse
	w := b.send("GET", "/api/v1/me", "", headers...)
	err := json.Unmarshal(w.Body.Bytes(), &me)
	if err != nil || w.Code != http.StatusOK {
		b.t.Fatalf("%d %s: %v", w.Code, w.Body, err)
	}
	return me
}

func TestMeNamesTheClient(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		check := func(want string, b *fixture, headers ...string) {
			t.Helper()
			me := b.me(headers...)
			got := fmt.Sprintf("%q %s %v %d", me.Name, me.Authentication, me.Grants[0].Role, len(me.Permitted["run_job"]))
			if got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		check(`"" none admin 1`, newFixture(t, Options{}), "Authorization", "Bearer ignored")
		check(`"" none viewer 0`, newFixture(t, Options{ReadOnly: true}))
		check(`"ann" proxy viewer 0`, newFixture(t, Options{User: func(*http.Request) (string, bool) { return "ann", false }}))

		tokens := newFixture(t, Options{Token: "shared"})
		named := tokens.as("ci", admintype.RoleOperator, admintype.Grant{})
		check(`"" bearer admin 1`, tokens, "Authorization", "Bearer shared")
		check(`"" cookie admin 1`, tokens, tokens.signIn("shared")...)
		check(`"ci" bearer operator 1`, tokens, named...)
		check(`"ci" cookie operator 1`, tokens, tokens.signIn(strings.TrimPrefix(named[1], "Bearer "))...)

		proxied := newFixture(t, Options{Identity: func(*http.Request) (string, []string) { return "bob", nil }})
		_, err := admin.New(proxied.s).CreateToken(t.Context(), admintype.Token{Name: "team", Role: admintype.RoleEditor, Users: []string{"bob"}})
		if err != nil {
			t.Fatal(err)
		}
		check(`"bob" proxy editor 1`, proxied, "Authorization", "Bearer the-proxy's-own")
		check(`"ci" bearer viewer 0`, proxied, proxied.as("ci", admintype.RoleViewer, admintype.Grant{})...)
	})
}

// TestPermittedMatchesTheServer checks that GET /me predicts whether each change is forbidden.
func TestPermittedMatchesTheServer(t *testing.T) {
	t.Parallel()
	grants := []admintype.Grant{
		{},
		{Prefixes: []string{"ours/", "work~"}},
		{Queues: []string{core.DefaultQueue}},
		{Handlers: []string{"work"}},
		{Prefixes: []string{"ours/", "work~"}, Queues: []string{core.DefaultQueue}},
	}
	bubble.Test(t, func(t *testing.T) {
		b := newTeams(t)
		for role := admintype.RoleViewer; role <= admintype.RoleAdmin; role++ {
			for i, grant := range grants {
				header := b.as(fmt.Sprintf("%v-%d", role, i), role, grant)
				permitted := b.me(header...).Permitted
				for _, r := range routeTable() {
					if !r.operation.Writes() || r.public {
						continue
					}
					path, body := example(&r, "ours", "work")
					if r.operation == operation.HoldStarts {
						path, body = holdExample(r.method)
					}
					if r.method == http.MethodPost && r.path == pathTaskBatches {
						body = `{"tasks": [{"handler": "work"}]}`
					}
					w := b.send(r.method, path, body, header...)
					scopes, listed := permitted[r.operation.Name()]
					if !listed || (len(scopes) == 0) != (w.Code == http.StatusForbidden) {
						t.Errorf("%v %+v: %s has the scopes %v, but the response is %d %s", role, grant, r.name(), scopes, w.Code, w.Body)
					}
					b.put(hourly("ours/job", "work")) // in case the request has deleted it
				}
				if permitted[""] != nil {
					t.Error("an operation that writes has no name")
				}
			}
		}
	})
}

// holdExample returns a request that starts or ends a hold on the default queue.
func holdExample(method string) (path, body string) {
	if method == http.MethodPut {
		return "/api/v1" + pathHold, `{"queue": "default", "reason": "test"}`
	}
	return "/api/v1" + pathHold + "?queue=default", ""
}
