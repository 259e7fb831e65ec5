package compat_test

import (
	"strings"
	"testing"
)

// testOverrideCommands checks that the commands name a pod that ignores an override, and a server that lacks them.
func testOverrideCommands(t *testing.T, released, current string) {
	s := redisStore(t)
	token := newScenario(t, s).field(released, "token create ops --role admin", "secret").(string)
	server := serve(t, released, s, "ancient", token)
	for _, line := range []string{"groups", "groups set acme --hold", "queues clear mail"} {
		if r := call(t, current, t.TempDir(), server.client, line); r.code != 1 || !strings.Contains(r.errors, "upgrade the server") {
			t.Errorf("%+v", r)
		}
	}
	for _, line := range []string{"groups set acme --hold", "maintenance status"} {
		if r := call(t, current, t.TempDir(), s.client, line); r.code != 0 || !strings.Contains(r.out, "ancient") {
			t.Errorf("%+v", r)
		}
	}
}
