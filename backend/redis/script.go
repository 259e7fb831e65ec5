package redis

import (
	"crypto/sha1"
	_ "embed"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	goredis "github.com/redis/go-redis/v9"
)

//go:embed scripts/apply.lua
var applyText string

//go:embed scripts/adopt.lua
var adoptScript string

//go:embed scripts/page.lua
var pageText string

//go:embed scripts/replace_incidents.lua
var replaceIncidentsScript string

//go:embed scripts/ranges.lua
var rangesText string

//go:embed scripts/scan_sessions.lua
var scanSessionsText string

//go:embed scripts/reread_sessions.lua
var rereadSessionsText string

// A script is a Lua source text and its SHA-1 digest, which EVALSHA uses to run the cached script.
type script struct{ text, sha string }

func newScript(text string) script {
	sum := sha1.Sum([]byte(text)) // Redis identifies scripts by their SHA-1
	return script{text: text, sha: hex.EncodeToString(sum[:])}
}

// A purpose classifies a call of apply.lua. Redis 7 receives it as a flag in the script's first
// line. The server can then reject the call before the script starts, instead of failing at one of
// its writes.
type purpose uint8

const (
	purposeWrite      purpose = iota
	purposeRead               // read-only, so it works even when the server rejects writes
	purposeSmallWrite         // adds very little data, so it is allowed when the server is out of memory
	numPurposes               // number of purposes
)

// applyScripts holds the variants of apply.lua: one without flags for Redis 6.2, and one per
// purpose for Redis 7.
type applyScripts struct {
	plain   script
	flagged [numPurposes]script
}

func newApplyScripts() applyScripts {
	a := applyScripts{plain: newScript(applyText)}
	for p, flags := range [numPurposes]string{purposeRead: " flags=no-writes", purposeSmallWrite: " flags=allow-oom"} {
		a.flagged[p] = newScript("#!lua" + flags + "\n" + applyText)
	}
	return a
}

func (a *applyScripts) of(srv server, p purpose) script {
	if srv.flags {
		return a.flagged[p]
	}
	return a.plain
}

// A sendGuard is the last argument of a command that must be sent at most once. It records whether
// the command was sent. go-redis calls MarshalBinary when it writes the command. If that call never
// happens or fails, the command is incomplete and Redis cannot run it.
type sendGuard struct{ state atomic.Int32 }

const (
	guardUnsent int32 = iota
	guardSent
	guardWithdrawn
)

var errWithdrawn = errors.New("this attempt to send the write was blocked because the write was cancelled or was already sent once")

// MarshalBinary is called by go-redis while it writes the command.
func (s *sendGuard) MarshalBinary() ([]byte, error) {
	if !s.state.CompareAndSwap(guardUnsent, guardSent) {
		return nil, errWithdrawn
	}
	return []byte{'.'}, nil
}

// String lets a hook print the command without marking the command as sent.
func (*sendGuard) String() string { return "." }

// withdraw prevents the command from being sent, and reports whether it had already been sent.
func (s *sendGuard) withdraw() (sent bool) {
	return !s.state.CompareAndSwap(guardUnsent, guardWithdrawn) && s.state.Load() == guardSent
}

// A reply is the parsed result of apply.lua.
type reply struct {
	refused bool // the epoch check failed
	adopted bool // the store's epoch replaced the client's epoch through Adopt
	now     int64
	epoch   epochState
	results []any // groups of four values: operation, code, value, spec
}

func parseReply(v any) (reply, error) {
	bad := func() (reply, error) { return reply{}, fmt.Errorf("apply: unexpected reply %.100v", v) }
	a, ok := v.([]any)
	if !ok || len(a) != 5 {
		return bad()
	}
	status, _ := a[0].(string)
	nows, _ := a[1].(string)
	epoch, _ := a[2].(string)
	ns, _ := a[3].(string)
	now, err := strconv.ParseInt(nows, 10, 64)
	if err != nil {
		return bad()
	}
	n, err := strconv.ParseUint(ns, 10, 64)
	if err != nil {
		return bad()
	}
	r := reply{refused: status == "EPOCH", now: now, epoch: epochState{id: epoch, commit: n}}
	switch rest := a[4].(type) {
	case int64:
		r.adopted = rest == 1
	case []any:
		r.results = rest
	default:
		return bad()
	}
	return r, nil
}

// parseCommit returns the commit number from the {epoch, number} reply of adopt.lua.
func parseCommit(a []string) (uint64, error) {
	if len(a) != 2 {
		return 0, fmt.Errorf("unexpected reply %.100v", a)
	}
	n, err := strconv.ParseUint(a[1], 10, 64)
	if err != nil {
		return 0, fmt.Errorf("unexpected reply %.100v: %w", a, err)
	}
	return n, nil
}

// preScriptErrors returns the prefixes of the errors that Redis returns without starting a script.
func preScriptErrors() []string {
	return []string{
		"NOSCRIPT ", "OOM ", "NOPERM ", "NOAUTH ", "WRONGPASS ", "LOADING ", "READONLY ", "MASTERDOWN ", "CLUSTERDOWN ",
		"MISCONF ", "NOREPLICAS ", "BUSY ", "MOVED ", "ASK ", "TRYAGAIN ", "CROSSSLOT ", "ERR max number of clients",
		"ERR unknown command", "ERR Protocol error",
	}
}

// changedNothing reports whether err is a server reply that proves the script wrote nothing. This
// includes errors raised inside apply.lua, which never raises an error after its first write. Redis
// 7 ends such errors with "script: sha, on @user_script:line.", and Redis 6.2 starts them with "ERR
// Error running script".
func changedNothing(err error) bool {
	answer, ok := errors.AsType[goredis.Error](err)
	if !ok {
		return false
	}
	msg := answer.Error()
	if strings.Contains(msg, "user_script") || strings.Contains(msg, "Error compiling script") {
		return true
	}
	return slices.ContainsFunc(preScriptErrors(), func(prefix string) bool { return strings.HasPrefix(msg, prefix) })
}
