package web

import (
	"net/http"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestBlockedJoinRespectsScopes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{Trust: nobody})
		b.put(hourly("theirs/unlinked", "work"),
			core.Job{ID: "ours/report", Handler: "work", Schedule: core.Manual(), Requires: []string{"theirs/unlinked", "theirs/gone", "ours/gone"}})
		all := b.as("all", admintype.RoleViewer, admintype.Grant{})
		ours := b.as("ours", admintype.RoleViewer, admintype.Grant{Prefixes: []string{"ours/"}})
		for _, c := range []struct {
			user []string
			want string
		}{
			{all, `"waiting for theirs/unlinked (has no on_success link to ours/report), theirs/gone (does not exist) and ours/gone (does not exist)"`},
			{ours, `"waiting for ours/gone (does not exist), theirs/unlinked and theirs/gone"`},
		} {
			for _, path := range []string{"/api/v1/overview", "/api/v1/jobs/ours%2Freport", "/api/v1/jobs?q=is:blocked"} {
				if got := b.send(http.MethodGet, path, "", c.user...).Body.String(); !strings.Contains(got, c.want) {
					t.Errorf("%s lacks %s: %s", path, c.want, got)
				}
			}
		}
		if got := b.send(http.MethodGet, "/metrics", "", all...).Body.String(); !strings.Contains(got, `belfry_jobs{state="blocked"} 1`) {
			t.Errorf("the metrics do not count the job: %s", got)
		}
	})
}
