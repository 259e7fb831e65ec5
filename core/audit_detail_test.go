package core_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func (f *teamFleet) latestDetail() string {
	f.t.Helper()
	return f.audit(admintype.AuditQuery{})[0].Detail
}

func TestAuditRecordsTheTermsOfAChange(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startTeamFleet(t, nil)
		ctx := core.WithActor(t.Context(), "ann")
		want := func(detail string, err error) {
			t.Helper()
			f.check(err)
			if got := f.latestDetail(); got != detail {
				t.Errorf("got %s, want %s", got, detail)
			}
		}
		noon := time.Date(2000, 1, 1, 12, 0, 0, 0, time.UTC)

		const access = `{"role":"editor","expires":"2000-01-01T12:00:00Z","users":["bob"],"groups":["billing"],"queues":["q"]}`
		grant := admintype.Grant{Role: admintype.RoleEditor, Queues: []string{"q"}}
		_, err := f.CreateToken(ctx, admintype.Token{Name: "team", Grant: grant, Users: []string{"bob"}, Groups: []string{"billing"}, Expires: noon})
		want(access, err)
		want(access, f.RevokeToken(ctx, "team"))
		_, err = f.CreateToken(ctx, admintype.Token{Name: "secret", Grant: grant})
		want(`{"role":"editor","queues":["q"]}`, err)

		want("upgrade (strict, until 2000-01-01T12:00:00Z)", f.Hold(ctx, admintype.Hold{Reason: "upgrade", Strict: true, Until: noon}))

		f.check(f.Put(ctx, teamJob("x", core.Every(time.Hour), "")))
		_, err = f.Skip(ctx, "x", "", noon)
		want("until 2000-01-01T12:00:00Z", err)
		_, err = f.Backfill(ctx, "x", noon.Add(-24*time.Hour), noon.Add(-22*time.Hour))
		want("from 1999-12-31T12:00:00Z to 1999-12-31T14:00:00Z", err)
		want("repair (until 2000-01-01T12:00:00Z)", f.Pause(ctx, "x", "repair", noon))
	})
}

func TestAuditOfALargeToken(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startTeamFleet(t, nil)
		ctx := core.WithActor(t.Context(), "ann")
		token := admintype.Token{Name: "many", Role: admintype.RoleViewer}
		for i := range 50 {
			token.Users = append(token.Users, fmt.Sprintf("employee-%d@billing.example.com", i))
		}
		_, err := f.CreateToken(ctx, token)
		f.check(err)
		var logged admintype.Token
		f.check(json.Unmarshal([]byte(f.latestDetail()), &logged))
		if !slices.Equal(logged.Users, token.Users) {
			t.Errorf("the entry names %v", logged.Users)
		}

		token.Name = "huge"
		token.Groups = slices.Repeat([]string{strings.Repeat(`"`, 200)}, 50)
		_, err = f.CreateToken(ctx, token)
		f.check(err)
		detail := f.latestDetail()
		if len(detail) != 10_000 || !strings.HasSuffix(detail, " (truncated)") {
			t.Errorf("the detail has %d bytes and ends with %q", len(detail), detail[len(detail)-20:])
		}
	})
}
