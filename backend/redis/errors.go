package redis

import (
	"errors"
	"strings"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/core"
)

// errorCode returns the first word of a Redis error reply, such as "OOM". It returns "" if err is
// not a reply from the server. When a command fails inside a script, Redis 7 returns the command's
// error directly, while Redis 6.2 appends it to a script error. Both formats are handled.
func errorCode(err error) string {
	answer, ok := errors.AsType[goredis.Error](err)
	if !ok {
		return ""
	}
	text := answer.Error()
	if i := strings.LastIndex(text, ": -"); i >= 0 && strings.HasPrefix(text, "ERR Error running script") {
		text = text[i+len(": -"):]
	}
	code, _, _ := strings.Cut(text, " ")
	return code
}

const tooManyClients = "ERR max number of clients reached"

// transientAdvice reports whether err is a transient server error, so that the client should keep
// retrying. If the error only clears after an operator acts, advice says what to do.
func transientAdvice(err error) (advice string, ok bool) {
	switch errorCode(err) {
	case "LOADING", "MASTERDOWN", "CLUSTERDOWN", "TRYAGAIN", "BUSY":
		return "", true
	case "OOM":
		return "the server has reached maxmemory: delete unused jobs, lower their keep setting or payload size, or raise maxmemory " +
			"(with CONFIG SET and in redis.conf); existing jobs keep running", true
	case "MISCONF":
		return "the server rejects writes because it cannot write to its disk, which is usually full; check the server's log", true
	case "NOREPLICAS":
		return "the server rejects writes because fewer than min-replicas-to-write replicas are connected; start the replicas or lower that setting", true
	}
	if err != nil && strings.Contains(err.Error(), tooManyClients) {
		return "raise the connection limit with CONFIG SET maxclients and in redis.conf, or use CLIENT LIST to find the clients that hold the connections", true
	}
	return "", false
}

// An advisedError is a server error followed by advice on how to fix it.
type advisedError struct {
	error

	advice string
}

func (e *advisedError) Error() string { return e.error.Error() + "; " + e.advice }

func (e *advisedError) Unwrap() error { return e.error }

// Is makes an out-of-memory error match [core.ErrFull], and a denial by an ACL match [core.ErrRefused].
func (e *advisedError) Is(target error) bool {
	switch target {
	case core.ErrFull:
		return errorCode(e.error) == "OOM"
	case core.ErrRefused:
		return deniedByACL(e.error)
	}
	return false
}

const aclRemedy = "use ACL SETUSER to allow the commands and keys listed in docs/operations/redis.md"

// deniedByACL reports whether the user lacks a permission. Inside a script, only the text shows that,
// and it depends on the server's version.
func deniedByACL(err error) bool {
	return err != nil && (errorCode(err) == "NOPERM" ||
		strings.Contains(err.Error(), "The user executing the script can't") ||
		strings.Contains(err.Error(), "ACL failure in script"))
}

// withAdvice adds the remedy to a known error, unless err already includes one.
func withAdvice(err error) error {
	if _, done := errors.AsType[*advisedError](err); done {
		return err
	}
	if advice, ok := transientAdvice(err); ok && advice != "" {
		return &advisedError{err, advice}
	}
	if deniedByACL(err) && !errors.Is(err, core.ErrRefused) {
		return &advisedError{err, aclRemedy}
	}
	return err
}

// commandUnavailable reports whether err means that the server is up but will not run the command.
// This happens when an ACL denies the command, or when a hosted server has renamed or disabled it.
func commandUnavailable(err error) bool {
	if errorCode(err) == "NOPERM" {
		return true
	}
	_, passes := transientAdvice(err)
	return errorCode(err) == "ERR" && !passes
}
