package redis

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/internal/storeurl"
	"github.com/belfry-io/belfry/core"
)

// Confirm specifies how many replicas must acknowledge a write before the write counts as
// successful.
//
// If Replicas is greater than 0, a pod starts a handler only after the pod's claim on the run has
// been replicated. The claim survives a failover if the new primary is one of the replicas that
// acknowledged the claim.
//
// If too few replicas acknowledge a batch in time, [Store.Apply] reports every write in the batch
// as uncertain. Even a version conflict is reported as uncertain. The conflict was caused by an
// earlier write, and a failover could undo that write.
type Confirm struct {
	Replicas int           // number of replicas to wait for; 0 means only the primary
	Within   time.Duration // how long to wait, from 10 ms to 10 s; 0 means 1 s
}

// parseConfirm parses the confirm URL parameter, such as "replicas:1" or "replicas:1/500ms".
func parseConfirm(p *storeurl.Parameters) Confirm {
	v := p.Take("confirm")
	if v == "" {
		return Confirm{}
	}
	const remedy = "use replicas:1, or replicas:1/500ms to set a timeout"
	text, within, timed := strings.Cut(v, "/")
	count, ok := strings.CutPrefix(text, "replicas:")
	n, err := strconv.Atoi(count)
	if !ok || err != nil || n < 1 {
		p.Fail("confirm", strconv.Quote(v)+" is not a valid value", remedy)
		return Confirm{}
	}
	c := Confirm{Replicas: n}
	if timed {
		if c.Within, err = time.ParseDuration(within); err != nil || c.Within <= 0 {
			p.Fail("confirm", strconv.Quote(v)+" needs a positive duration after the slash", remedy)
		}
	}
	return c
}

func (c *Confirm) complete() error {
	if c.Replicas == 0 {
		c.Within = 0
		return nil
	}
	if c.Within == 0 {
		c.Within = time.Second
	}
	if c.Replicas < 0 || c.Replicas > 100 || c.Within < 10*time.Millisecond || c.Within > 10*time.Second {
		return &core.FieldError{
			Field: "confirm", Problem: fmt.Sprintf("the replica count (%d) or the timeout (%v) is out of range", c.Replicas, c.Within),
			Remedy: "use 1 to 100 replicas and a timeout from 10ms to 10s",
		}
	}
	return nil
}

// An unconfirmedError reports that too few replicas acknowledged a write. The write may still
// remain on the primary.
type unconfirmedError struct {
	want Confirm
	got  int64
}

func (e *unconfirmedError) Error() string {
	return fmt.Sprintf("the write was confirmed by %d of %d replicas within %v; check that the replicas are connected and not lagging", e.got, e.want.Replicas, e.want.Within)
}

// waitCommand returns the WAIT command to send after writes, or nil if no confirmation is
// configured. It must be sent on the same connection, because WAIT only covers writes made on its
// own connection.
func (s *Store) waitCommand(ctx context.Context) *goredis.Cmd {
	c := s.settings.Confirm
	if c.Replicas == 0 {
		return nil
	}
	return goredis.NewCmd(ctx, "wait", c.Replicas, c.Within.Milliseconds())
}

// needsConfirmation reports whether the call's reply counts only if the replicas confirm it. A
// read-only or refused call writes nothing, so WAIT does not cover what it has read.
func (c *call) needsConfirmation() bool { return !c.reply.refused && c.confirm }

// confirmsFirstEpoch reports whether a new store can be opened only once the replicas have its epoch.
func (s *Store) confirmsFirstEpoch() bool {
	return s.settings.Confirm.Replicas > 0 && !s.settings.accepts("replicas")
}

// addWaits ends each node's pipeline with WAIT, if confirmation is configured.
func (r *readPipeline) addWaits(ctx context.Context) (waits []*goredis.Cmd) {
	for _, p := range r.pipes {
		if wait := r.store.waitCommand(ctx); wait != nil && p != nil {
			_ = p.Process(ctx, wait) // errors are stored in the command
			waits = append(waits, wait)
		}
	}
	return waits
}

// checkConfirmed returns an error unless enough replicas acknowledged the write.
func (s *Store) checkConfirmed(wait *goredis.Cmd) error {
	if wait == nil {
		return nil
	}
	got, err := wait.Int64()
	if err != nil {
		return fmt.Errorf("wait for replicas: %w", opaqueError{err})
	}
	if got < int64(s.settings.Confirm.Replicas) {
		return &unconfirmedError{want: s.settings.Confirm, got: got}
	}
	return nil
}

// An opaqueError hides the Redis error reply that it wraps. It is used for errors from WAIT, which
// must not be mistaken for a rejection of the preceding write. The outcome of that write is
// uncertain.
type opaqueError struct{ error }

// checkWaitAllowed returns an error if confirmation is configured and the Redis user cannot run
// WAIT.
func (s *Store) checkWaitAllowed(ctx context.Context) error {
	want := s.settings.Confirm.Replicas
	if want == 0 {
		return nil
	}
	_, err := read(ctx, s, func(ctx context.Context, r *readPipeline) (any, error) {
		for _, n := range r.view.nodes {
			if err := n.client.Do(ctx, "wait", 0, 1).Err(); err != nil {
				r.failed = append(r.failed, failure{n, err})
				return nil, r.view.wrapError(n, err)
			}
		}
		return nil, nil //nolint:nilnil // the check has no result value
	})
	if err != nil {
		return fmt.Errorf("the setting \"confirm=replicas:%d\" requires the WAIT command: %w; allow the command with \"ACL SETUSER USERNAME +wait\"", want, err)
	}
	return nil
}

// checkReplicaCount returns an error if the server has too few connected replicas to confirm a
// write.
func (s *Store) checkReplicaCount(f serverInfo) error {
	want := s.settings.Confirm.Replicas
	n, sent := f.info["connected_slaves"] // skip the check if INFO does not report the count
	if got, err := strconv.Atoi(n); !sent || err == nil && got >= want || s.settings.accepts("replicas") {
		return nil
	}
	return fmt.Errorf("replicas: the URL requires \"confirm=replicas:%d\", but the number of connected replicas is only %s; "+
		"connect more replicas, or add \"unsafe=replicas\" to the URL to skip this check", want, n)
}
