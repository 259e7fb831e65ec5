// Package backend opens a store from a URL. It does not import any store implementation. The
// program supplies a map from URL scheme to opener; package backend/all provides that map for the
// built-in backends.
package backend

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/backend/internal/storeurl"
	"github.com/belfry-io/belfry/core"
)

// An Opener is a function that connects to the store at the given URL. It must check that the store
// is reachable and is safe to use for claiming jobs. The errors that it returns must not contain
// the password from the URL.
type Opener func(ctx context.Context, address string) (core.Store, error)

// Openers maps lower-case URL schemes to their openers. It is an ordinary map, so you can add or
// remove entries before you use it.
type Openers map[string]Opener

// As converts a function that returns a concrete store type into an [Opener]. If the function
// fails, the Opener returns a nil [core.Store], not an interface that holds a nil pointer.
func As[S core.Store](open func(ctx context.Context, address string) (S, error)) Opener {
	return func(ctx context.Context, address string) (core.Store, error) {
		s, err := open(ctx, address)
		if err != nil {
			return nil, err
		}
		return s, nil
	}
}

type loggerKey struct{}

// WithLogger returns a copy of ctx that carries logger. An [Opener] called with that context uses
// logger for the store's log messages until the store is closed.
func WithLogger(ctx context.Context, logger *slog.Logger) context.Context {
	return context.WithValue(ctx, loggerKey{}, logger)
}

// Logger returns the logger that [WithLogger] stored in ctx, or [slog.Default] if there is none. It
// never returns nil.
func Logger(ctx context.Context) *slog.Logger {
	if logger, ok := ctx.Value(loggerKey{}).(*slog.Logger); ok && logger != nil {
		return logger
	}
	return slog.Default()
}

// LocalRaft returns the eight default addresses of a local Raft cluster: 127.0.0.1:7000 through
// 127.0.0.1:7007. When the backend address is just "raft", a client tries these eight addresses to
// find a running member.
func LocalRaft() []string {
	const first, most = 7000, 8
	hosts := make([]string, most)
	for i := range hosts {
		hosts[i] = fmt.Sprintf("127.0.0.1:%d", first+i)
	}
	return hosts
}

// localURL returns the default local URL for a bare backend name such as "redis".
func localURL(name string) (address string, ok bool) {
	switch name {
	case "memory":
		return "memory://", true
	case "redis":
		return "redis://127.0.0.1:6379/0", true
	case "etcd":
		return "etcd://127.0.0.1:2379", true
	case "raft":
		return "raft://" + strings.Join(LocalRaft(), ","), true
	}
	return "", false
}

// Open connects to the store at the given address. The address is either a URL or a backend name
// such as "redis". A name selects the default local URL of that backend.
//
// If the backend is unknown, Open returns a [core.ErrInvalid] error that lists the supported
// schemes. All other errors come from the backend's [Opener].
func (o Openers) Open(ctx context.Context, address string) (core.Store, error) {
	full := Full(address)
	scheme := storeurl.Scheme(full)
	if scheme == "" {
		return nil, o.unknownBackend(fmt.Sprintf("%q is not a URL or a backend name", Redact(address)), o.schemeHint(address))
	}
	open := o[strings.ToLower(scheme)]
	if open == nil {
		return nil, o.unknownBackend(fmt.Sprintf("no backend for %q", strings.ToLower(scheme)+"://"), "")
	}
	s, err := open(ctx, full)
	if err != nil {
		if errors.Is(err, core.ErrInvalid) && hasPasswordOption(full) {
			err = fmt.Errorf("%w; put the password before the host (user:password@host), or use the \"password_file\" parameter", err)
		}
		return nil, fmt.Errorf("open %s: %w", Redact(full), err)
	}
	return s, nil
}

// unknownBackend returns the error for an address that no opener matches. An optional hint precedes
// the list of available schemes.
func (o Openers) unknownBackend(problem, hint string) error {
	remedy := "this program was built without backends"
	if len(o) > 0 {
		remedy = hint + "use " + strings.Join(o.Schemes(), ", ")
		if names := o.bareNames(); len(names) > 0 {
			remedy += ", or one of these names for a local backend: " + strings.Join(names, ", ")
		}
	}
	return fmt.Errorf("open store: %w", &core.FieldError{Field: "backend", Problem: problem, Remedy: remedy})
}

// schemeHint suggests a Redis URL if address is a host and port without a scheme.
func (o Openers) schemeHint(address string) string {
	_, port, err := net.SplitHostPort(address)
	if err != nil || Redact(address) != address || port == "" || o["redis"] == nil {
		return ""
	}
	return "write redis://" + address + " if that is a Redis server, or "
}

// bareNames returns the sorted names of the backends that have a default local address.
func (o Openers) bareNames() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(o)), func(name string) bool {
		_, ok := localURL(name)
		return !ok
	})
}

// Full expands a bare backend name such as "redis" to its default local URL. It returns any other
// address unchanged.
func Full(address string) string {
	if full, bare := localURL(address); bare {
		return full
	}
	return address
}

// Schemes returns the supported schemes in sorted order, each in the form "redis://".
func (o Openers) Schemes() []string {
	schemes := slices.Sorted(maps.Keys(o))
	for i := range schemes {
		schemes[i] += "://"
	}
	return schemes
}
