package redis

import (
	"context"
	"sync"

	goredis "github.com/redis/go-redis/v9"
)

// A readPipeline collects read commands in one Redis pipeline per node. Each command must access a
// single key.
type readPipeline struct {
	store  *Store
	view   *view
	pipes  []goredis.Pipeliner // indexed like view.nodes
	failed []failure
}

// of returns the pipeline for the node that owns a hash tag.
func (r *readPipeline) of(ctx context.Context, tag int) goredis.Pipeliner {
	if r.pipes == nil {
		r.pipes = make([]goredis.Pipeliner, len(r.view.nodes))
	}
	i := *r.view.at.tag(tag)
	if r.pipes[i] == nil {
		r.pipes[i] = r.view.nodes[i].clientFor(ctx).Pipeline()
	}
	return r.pipes[i]
}

// script runs a script at once. It cannot be used in a cluster.
func (r *readPipeline) script(ctx context.Context, script *goredis.Script, keys []string, args ...any) *goredis.Cmd {
	n := r.view.nodes[0]
	cmd := script.Run(ctx, n.clientFor(ctx), keys, args...)
	if err := cmd.Err(); err != nil {
		r.failed = append(r.failed, failure{n, err})
	}
	return cmd
}

// exec runs the pipelines of all nodes concurrently and returns the first error.
func (r *readPipeline) exec(ctx context.Context) error {
	errs := make([]error, len(r.pipes))
	var wg sync.WaitGroup
	for i, p := range r.pipes {
		switch {
		case p == nil:
		case len(r.view.nodes) == 1:
			errs[i] = r.execOn(ctx, r.view.nodes[i], p)
		default:
			wg.Go(func() { errs[i] = r.execOn(ctx, r.view.nodes[i], p) })
		}
	}
	wg.Wait()
	clear(r.pipes)
	var first error
	for i, err := range errs {
		if err == nil {
			continue
		}
		r.failed = append(r.failed, failure{r.view.nodes[i], err})
		if first == nil {
			first = r.view.wrapError(r.view.nodes[i], err)
		}
	}
	return first
}

// execOn runs the pipeline of one node and follows ASK redirections. This is safe for single-key
// reads: during a slot migration, a key that is missing on the source is either on the target or
// does not exist. It would be unsafe for a multi-key script, which would treat keys that have not
// migrated yet as missing.
func (r *readPipeline) execOn(ctx context.Context, n *nodePool, p goredis.Pipeliner) error {
	cmds, err := p.Exec(ctx)
	if err == nil || !r.store.layout.cluster {
		return err
	}
	elsewhere := make(map[string][]goredis.Cmder)
	for _, cmd := range cmds {
		if to, ok := redirection(cmd.Err(), "ASK", n.addr); ok {
			elsewhere[to] = append(elsewhere[to], cmd)
		}
	}
	for addr, theirs := range elsewhere {
		r.store.sendAsking(ctx, addr, theirs)
	}
	for _, cmd := range cmds {
		if cmd.Err() != nil {
			return cmd.Err()
		}
	}
	return nil
}

// sendAsking sends cmds, each preceded by ASKING, to the node that is importing their slot.
func (s *Store) sendAsking(ctx context.Context, addr string, cmds []goredis.Cmder) {
	c := goredis.NewClient(s.settings.nodeOptions(addr))
	defer c.Close() //nolint:errcheck // the client made no writes
	p := c.Pipeline()
	for _, cmd := range cmds {
		_ = p.Process(ctx, goredis.NewStatusCmd(ctx, "asking"))
		_ = p.Process(ctx, cmd)
	}
	_, _ = p.Exec(ctx) // errors are stored in the individual commands
}
