package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/belfry-io/belfry/core"
)

// An errorClass describes what an error implies about the request that caused it.
type errorClass int

const (
	classUncertain      errorClass = iota // the request may have been applied; another member may respond
	classTryOtherMember                   // the request was not applied; another member may accept it
	classTokenExpired                     // the request was not applied because the auth token is invalid
	classRefused                          // the request was not applied, and every member would reject it
	classNotEtcd                          // the error did not come from etcd or its client library
)

// A serverError describes a known etcd error.
type serverError struct {
	prefix string // start of the error text
	class  errorClass
	remedy string // if not empty, the error is reported as core.ErrRefused
}

// knownErrors returns the errors that prove a request was not applied. Servers return them before
// proposing the request to Raft, or instead of applying it.
//
// Any other error leaves the outcome uncertain. This includes "database space exceeded", which etcd
// also returns for a transaction that it has applied (see DESIGN.md).
func knownErrors() []serverError {
	return []serverError{
		{rpctypes.ErrNoLeader.Error(), classTryOtherMember, ""},
		{rpctypes.ErrorDesc(rpctypes.ErrGRPCNotSupportedForLearner), classTryOtherMember, ""},
		{"raft proposal dropped", classTryOtherMember, ""},
		{rpctypes.ErrTooManyRequests.Error(), classTryOtherMember, ""}, // the member is far behind in applying committed entries

		{rpctypes.ErrInvalidAuthToken.Error(), classTokenExpired, ""},
		{rpctypes.ErrAuthOldRevision.Error(), classTokenExpired, ""},
		{rpctypes.ErrUserEmpty.Error(), classTokenExpired, remedyUser},

		{rpctypes.ErrPermissionDenied.Error(), classRefused, remedyPermission},
		{rpctypes.ErrAuthFailed.Error(), classRefused, remedyPassword},
		{rpctypes.ErrAuthNotEnabled.Error(), classRefused, ""},
		{rpctypes.ErrCorrupt.Error(), classRefused, remedyCorrupt},
		{rpctypes.ErrTooManyOps.Error(), classRefused, remedyTxnOps},
		{rpctypes.ErrRequestTooLarge.Error(), classRefused, ""}, // the caller splits the request or reports its size
		{tooLargeToSend, classRefused, ""},
		{tooLargeToReceive, classRefused, ""},
		{rpctypes.ErrDuplicateKey.Error(), classRefused, ""},
		{rpctypes.ErrEmptyKey.Error(), classRefused, ""},
		{rpctypes.ErrLeaseNotFound.Error(), classRefused, ""},
		{rpctypes.ErrLeaseTTLTooLarge.Error(), classRefused, ""},
		{rpctypes.ErrCompacted.Error(), classRefused, ""},
		{rpctypes.ErrFutureRev.Error(), classRefused, ""},
	}
}

// Errors from the gRPC message size limits of the client and the server.
const (
	tooLargeToSend    = "trying to send message larger than max"
	tooLargeToReceive = "grpc: received message larger than max"
)

const (
	remedyUser     = "the server requires authentication; use etcd://user:password@host or a client certificate"
	remedyPassword = "check the user and the password, and percent-encode special characters in the URL (for example, %40 for '@')"
	remedyCorrupt  = "the members have inconsistent data; find the corrupt member (etcdctl alarm list, etcdctl endpoint hashkv), replace it with a new member, and run etcdctl alarm disarm"
	remedyFull     = "the etcd database is full; delete jobs or tasks if necessary, run etcdctl compact and etcdctl defrag or raise --quota-backend-bytes, and then run etcdctl alarm disarm (see docs/operations/etcd.md)"

	// Placeholders for remedies that Settings.explain builds from the settings.
	remedyPermission = "permission"
	remedyTxnOps     = "operations"
)

// classify returns the class and remedy for err, which must not be nil.
func classify(err error) serverError {
	text, rpc := description(err)
	if !rpc {
		return serverError{text, classNotEtcd, ""}
	}
	for _, a := range knownErrors() {
		if strings.HasPrefix(text, a.prefix) {
			return a
		}
	}
	if status.Code(err) == codes.Unimplemented {
		return serverError{text, classRefused, "the server is not etcd, or lacks an API that belfry needs; check the host and the port"}
	}
	return serverError{text, classUncertain, ""}
}

// description returns the error's message without gRPC's prefix. The result rpc is false if the
// error did not come from etcd or its client library.
func description(err error) (text string, rpc bool) {
	if e, ok := errors.AsType[rpctypes.EtcdError](err); ok {
		return e.Error(), true
	}
	// Find the status error itself, because status.FromError would include the text of wrapping
	// errors.
	if e, ok := errors.AsType[interface {
		error
		GRPCStatus() *status.Status
	}](err); ok {
		return e.GRPCStatus().Message(), true
	}
	return err.Error(), errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

// explain adds a remedy to err if one is known.
func (s *Settings) explain(err error) error {
	a := classify(err)
	text := plainError{err}
	switch {
	case a.remedy == remedyPermission:
		return fmt.Errorf("%w: %w; %s needs access to the key prefix; run \"etcdctl role grant-permission ROLE --prefix=true readwrite %s/\" (ROLE is the user's role)",
			core.ErrRefused, text, s.userDescription(), s.Prefix)
	case a.remedy == remedyTxnOps:
		return fmt.Errorf("%w: %w; start etcd with \"--max-txn-ops=%d\", or lower the URL parameter \"max_txn_ops\" to etcd's limit",
			core.ErrRefused, text, s.MaxTxnOps)
	case a.remedy != "":
		return fmt.Errorf("%w: %w; %s", core.ErrRefused, text, a.remedy)
	case errors.Is(err, rpctypes.ErrNoSpace):
		return fmt.Errorf("%w; %s", text, remedyFull)
	}
	return text
}

// A plainError prints a gRPC error without its "rpc error: code = ..." prefix.
type plainError struct{ error }

// Error returns the message from the server or the client library.
func (e plainError) Error() string {
	text, _ := description(e.error)
	return text
}

// Unwrap returns the underlying error.
func (e plainError) Unwrap() error { return e.error }

// userDescription describes the etcd user that the client authenticates as, for use in error
// messages.
func (s *Settings) userDescription() string {
	if s.Username == "" {
		return "the user in the certificate"
	}
	return "user " + s.Username
}
