package redis

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/internal/storeurl"
	"github.com/belfry-io/belfry/core"
)

// Confirm is a minimum number of replicas that must acknowledge each write.
//
// Without it, a write waits for the replicas that are in sync, and continues on the primary alone
// if they all fail. With it, work stops instead, so that no write exists on one server only.
//
// If too few replicas acknowledge a batch in time, [Store.Apply] reports every write in the batch
// as uncertain. Even a version conflict is reported as uncertain. The conflict was caused by an
// earlier write, and a failover could undo that write.
type Confirm struct {
	Replicas int           // the minimum number of replicas; 0 means none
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
	c.Within = cmp.Or(c.Within, time.Second)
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

// confirmsFirstEpoch reports whether a new store can be opened only once the replicas of [Confirm]
// have its epoch.
func (s *Store) confirmsFirstEpoch() bool {
	return s.settings.Confirm.Replicas > 0 && !s.settings.accepts("replicas")
}

// checkMinimum returns an error unless the replicas of [Confirm] have acknowledged a write. The
// command is nil if none are required.
func (s *Store) checkMinimum(wait *goredis.Cmd) error {
	if wait == nil {
		return nil
	}
	got, err := wait.Int64()
	if err != nil {
		return fmt.Errorf("wait for the replicas: %w", opaqueError{err})
	}
	if got < int64(s.settings.Confirm.Replicas) {
		return &unconfirmedError{want: s.settings.Confirm, got: got}
	}
	return nil
}

// checkReplicas returns an error if the server has too few connected replicas to confirm a write,
// or if the client may not wait for them.
func (s *Store) checkReplicas(f serverInfo) error {
	want := s.settings.Confirm.Replicas
	if want > 0 && f.waitErr != nil {
		return fmt.Errorf("the setting \"confirm=replicas:%d\" requires the WAIT command: %w; %s", want, f.waitErr, waitRemedy)
	}
	n, sent := f.info["connected_slaves"] // skip the check if INFO does not report the count
	if got, err := strconv.Atoi(n); !sent || err == nil && got >= want || s.settings.accepts("replicas") {
		return nil
	}
	return fmt.Errorf("replicas: the URL requires \"confirm=replicas:%d\", but the number of connected replicas is only %s; "+
		"connect more replicas, or add \"unsafe=replicas\" to the URL to skip this check", want, n)
}

const waitRemedy = "allow the command with \"ACL SETUSER USERNAME +wait\""
