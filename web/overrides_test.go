package web

import (
	"errors"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestOverridesOfGroupsAndQueues(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const group = "groups/tenant~acme/override"
		b := newFixture(t, Options{})
		b.want(200, `"warnings":[]`, "PUT", group, `{"hold": true, "limit": 2, "reason": "campaign"}`)
		time.Sleep(2 * time.Second)
		b.enqueue(6, core.Task{Handler: "slow", Group: "tenant/acme", GroupLimit: 5})
		time.Sleep(2 * time.Second)
		b.want(200, `"name":"tenant/acme","queues":["default"],"waiting":6,"running":0`, "GET", "task-groups", "")
		b.want(200, `"groups":[]`, "GET", "task-groups?prefix=other", "")
		b.want(200, `"reason":"campaign"`, "GET", "maintenance", "")

		const until = `"until": "2000-01-02T00:00:00Z"`
		b.want(412, "a longer hold", "PUT", group, `{"hold": true, `+until+`}`)
		b.want(200, `"warnings":[]`, "PUT", "groups/other/override", `{"limit": 1, `+until+`}`)
		b.want(200, "the temporary limit 1 stays", "PUT", "groups/other/override", `{"limit": 2}`)

		b.want(422, "setting=hold", "PUT", group, `{"hold": false, "limit": 3}`)
		b.want(422, "setting=limit", "PUT", group, `{"limit": 0, "rate": "1/1s"}`)
		b.want(422, "use limit, rate or hold", "DELETE", group+"?setting=", "")
		b.want(422, "hold", "DELETE", group+"?hold=true", "")
		b.want(422, "hold", "DELETE", group, `{"hold": true}`)
		b.want(204, "", "DELETE", group+"?setting=hold&setting=rate", "")
		time.Sleep(2 * time.Second)
		b.want(200, `"waiting":4,"running":2`, "GET", "task-groups?name=tenant/acme", "")
		b.want(204, "", "DELETE", group, "")
		b.want(404, "override", "DELETE", group, "")

		b.want(200, "", "PUT", "queues/default/override", `{"rate": "50/1s"}`)
		b.want(200, `"rate":"50/1s"`, "GET", "queues", "")
		b.want(200, "allows more starts than the rate 50/1s", "PUT", "queues/default/override", `{"rate": "3001/1m"}`)
		b.want(204, "", "DELETE", "queues/default/override", "")
	})
}

// The RPC methods admit operators, and rely on the Scheduler to require the route's role for a queue.
func TestQueueRateNeedsAnAdminOverRPC(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{Trust: nobody})
		for role := admintype.RoleOperator; role <= admintype.RoleAdmin; role++ {
			client := b.remote(b.as(role.String(), role, admintype.Grant{}))
			_, setErr := client.SetOverride(t.Context(), core.Override{Queue: "mail", Rate: core.Rate{Starts: 1, Per: time.Second}})
			clearErr := client.ClearOverride(t.Context(), core.OverrideFilter{Queue: "mail"})
			denied := role < admintype.RoleAdmin
			if errors.Is(setErr, core.ErrForbidden) != denied || errors.Is(clearErr, core.ErrForbidden) != denied {
				t.Errorf("%v: %v, %v", role, setErr, clearErr)
			}
		}
	})
}
