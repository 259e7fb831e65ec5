package compat_test

import (
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// serve starts a server that runs no jobs. It returns the server as a backend for commands.
func serve(t *testing.T, bin string, s store, name, token string) store {
	t.Helper()
	addr, file := proctest.QuietAddr(t), filepath.Join(t.TempDir(), "token")
	write(t, file, token)
	startServing(t, bin, s, name, "--queues", "none", "--http", addr, "--http-token-file", sharedTokenFile(t))
	return serverStore("http", "http://"+addr+"?token_file="+url.QueryEscape(file))
}

// testRemoteOutputs checks the protocol between the CLI and a server. Each mix of
// versions must give the exit codes and JSON fields that the release's CLI gets from its own server.
func testRemoteOutputs(t *testing.T, released, current string) {
	remote := func(name, cli, server string) client {
		s := redisStore(t)
		token := newScenario(t, s).field(server, "token create ops --role admin", "secret").(string)
		return client{name: name, bin: cli, url: serve(t, server, s, "server", token).client, store: s, pods: server}
	}
	lines := slices.DeleteFunc(strings.Split(strings.TrimSpace(commandLines), "\n"), func(line string) bool {
		command := words(line)[0]
		return directives[command] == nil && !slices.Contains(clientCommands, command)
	})
	compareOutputs(t, lines, remote("release", released, released),
		remote("released CLI, current server", released, current), remote("current CLI, released server", current, released))
}

// testRemoteValues checks that each version's CLI gets the stored values from the other version's
// server.
func testRemoteValues(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	startServing(t, released, x.s, "writer")
	x.do(released, storedOperations)
	token := x.createTokens(released)["ops"]
	x.expect(map[string]int{"exec~done": 1, "exec~failed": 1})
	x.pending(released, 0, "exec~done", "exec~failed")
	x.do(released, "maintenance cordon writer --reason kernel")
	views := x.views(released, operationViews)
	x.on(serve(t, current, x.s, "current", token)).expectViews(released, views)
	x.on(serve(t, released, x.s, "released", token)).expectViews(current, views)
}
