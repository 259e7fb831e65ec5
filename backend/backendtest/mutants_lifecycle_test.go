package backendtest

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
)

// onWatch returns a mutant that replaces Watch.
func onWatch(watch func(context.Context, *memory.Store, func(core.Change)) error) func(*memory.Store, *shared) core.Store {
	return func(s *memory.Store, _ *shared) core.Store {
		return &wrapper{Store: s, watch: func(ctx context.Context, fn func(core.Change)) error { return watch(ctx, s, fn) }}
	}
}

func watchMutants() []mutant {
	return []mutant{
		{"watch reports nothing", "watch announced changes", onWatch(func(ctx context.Context, s *memory.Store, _ func(core.Change)) error {
			return s.Watch(ctx, func(core.Change) {})
		})},
		{"watch reports only the key", "watch announced changes", onWatch(func(ctx context.Context, s *memory.Store, fn func(core.Change)) error {
			return s.Watch(ctx, func(c core.Change) { fn(core.Change{Key: c.Key}) })
		})},
		{"watch does not report deletions", "watch announced changes", onWatch(func(ctx context.Context, s *memory.Store, fn func(core.Change)) error {
			return s.Watch(ctx, func(c core.Change) {
				if c.Version != 0 {
					fn(c)
				}
			})
		})},
		{"watch uses a new goroutine for each call", "watch from one goroutine", onWatch(func(ctx context.Context, s *memory.Store, fn func(core.Change)) error {
			return s.Watch(ctx, func(c core.Change) {
				var wg sync.WaitGroup
				wg.Go(func() { fn(c) })
				wg.Wait()
			})
		})},
		{"watch returns the context's error", "watch ends", onWatch(func(ctx context.Context, s *memory.Store, fn func(core.Change)) error {
			return errors.Join(s.Watch(ctx, fn), ctx.Err())
		})},
		{"watch leaves its goroutine behind", "watch ends", onWatch(func(ctx context.Context, s *memory.Store, fn func(core.Change)) error {
			go func() { _ = s.Watch(context.WithoutCancel(ctx), fn) }()
			<-ctx.Done()
			return nil
		})},
		{"watch outlives close", "close ends watches", onWatch(func(ctx context.Context, s *memory.Store, fn func(core.Change)) error {
			_ = s.Watch(ctx, fn)
			<-ctx.Done()
			return nil
		})},
		{"watch holds up writers", "watch never holds up a writer", blocksWriters},
		{"watch slows down writers", "watch never holds up a writer", slowsWriters},
		{"watch slows down every third writer", "watch never holds up a writer", slowsSomeWriters},
		{"watch holds up one writer for a minute", "watch never holds up a writer", blocksOneWriter},
		{"watch reports sessions with a key", "watch sessions", onWatch(func(ctx context.Context, s *memory.Store, fn func(core.Change)) error {
			return s.Watch(ctx, func(c core.Change) {
				if c.Key == "" {
					c.Key = core.SessionPrefix
				}
				fn(c)
			})
		})},
	}
}

// blocksWriters makes announced writes wait for the watcher's callback until the case times out.
func blocksWriters(s *memory.Store, _ *shared) core.Store {
	notified := make(chan core.Change)
	return &wrapper{
		Store: s,
		apply: func(ctx context.Context, ops []core.Op) (core.Applied, error) {
			for _, op := range ops {
				if !op.Announce {
					continue
				}
				select {
				case notified <- core.Change{Key: op.Old.Key}:
				case <-ctx.Done():
					return core.Applied{}, ctx.Err()
				}
			}
			return s.Apply(ctx, ops)
		},
		watch: func(ctx context.Context, fn func(core.Change)) error {
			for {
				select {
				case c := <-notified:
					fn(c)
				case <-ctx.Done():
					return nil
				}
			}
		},
	}
}

// slowsWriters delays each batch by a second while the watcher's callback is running.
func slowsWriters(s *memory.Store, _ *shared) core.Store {
	return delaysWriters(s, func() { <-time.After(time.Second) })
}

// slowsSomeWriters delays every third batch by five seconds while the watcher's callback is running.
func slowsSomeWriters(s *memory.Store, _ *shared) core.Store {
	var batches atomic.Int32
	return delaysWriters(s, func() {
		if batches.Add(1)%3 == 0 {
			<-time.After(5 * time.Second)
		}
	})
}

// blocksOneWriter delays a single batch by a minute while the watcher's callback is running.
func blocksOneWriter(s *memory.Store, _ *shared) core.Store {
	return delaysWriters(s, sync.OnceFunc(func() { <-time.After(time.Minute) }))
}

// delaysWriters calls delay before each batch while the watcher's callback is running.
func delaysWriters(s *memory.Store, delay func()) core.Store {
	var inCallback atomic.Bool
	return &wrapper{
		Store: s,
		apply: func(ctx context.Context, ops []core.Op) (core.Applied, error) {
			<-time.After(time.Millisecond) // lets the watcher catch up
			if inCallback.Load() {
				delay()
			}
			return s.Apply(ctx, ops)
		},
		watch: func(ctx context.Context, fn func(core.Change)) error {
			return s.Watch(ctx, func(c core.Change) {
				inCallback.Store(true)
				defer inCallback.Store(false)
				fn(c)
			})
		},
	}
}

func sessionMutants() []mutant {
	return []mutant{
		{"session revives after its end", "session end", revives},
		{"session id may be used again", "session id used twice", func(s *memory.Store, _ *shared) core.Store {
			return &wrapper{Store: s, open: func(ctx context.Context, n core.Session) (core.Session, error) {
				got, err := s.OpenSession(ctx, n)
				if errors.Is(err, core.ErrExists) {
					return n, nil
				}
				return got, err
			}}
		}},
		{"renewal does not change the heartbeat", "session renew", func(s *memory.Store, _ *shared) core.Store {
			return &wrapper{Store: s, renew: func(ctx context.Context, old core.Session) (core.Session, error) {
				got, err := s.RenewSession(ctx, old)
				got.Beat = old.Beat
				return got, err
			}}
		}},
		{"renewal does not store the info", "session renew", func(s *memory.Store, _ *shared) core.Store {
			return &wrapper{Store: s, renew: func(ctx context.Context, old core.Session) (core.Session, error) {
				info := old.Info
				old.Info = nil
				got, err := s.RenewSession(ctx, old)
				got.Info = info
				return got, err
			}}
		}},
		{"renewal twice is a conflict", "session renewed again", func(s *memory.Store, sh *shared) core.Store {
			return &wrapper{Store: s, renew: func(ctx context.Context, old core.Session) (core.Session, error) {
				sh.state.Lock()
				defer sh.state.Unlock()
				if sh.state.real == nil {
					sh.state.real = make(map[string]uint64)
				}
				if sh.state.real[old.ID] == old.Beat {
					return core.Session{}, core.ErrSessionLost
				}
				sh.state.real[old.ID] = old.Beat
				return s.RenewSession(ctx, old)
			}}
		}},
		{"ending a session ignores the heartbeat", "session end after a beat", endIgnoresHeartbeat},
		{"end twice is an error", "session end", func(s *memory.Store, sh *shared) core.Store {
			return &wrapper{Store: s, end: func(ctx context.Context, id string, heartbeat uint64) error {
				sh.state.Lock()
				defer sh.state.Unlock()
				if sh.state.seen[id] {
					return core.ErrNotFound
				}
				sh.state.seen = map[string]bool{id: true}
				return s.EndSession(ctx, id, heartbeat)
			}}
		}},
		{"ending an unknown session is an error", "session gone", ignoresUnknownSessions(core.ErrNotFound)},
		{"ending an unknown session is not recorded", "session gone", ignoresUnknownSessions(nil)},
		{"end and renewal both granted", "session end against renewal", func(s *memory.Store, _ *shared) core.Store {
			return &wrapper{Store: s, end: func(ctx context.Context, id string, heartbeat uint64) error {
				if err := s.EndSession(ctx, id, heartbeat); !errors.Is(err, core.ErrConflict) {
					return err
				}
				return nil
			}, renew: func(ctx context.Context, old core.Session) (core.Session, error) {
				got, err := s.RenewSession(ctx, old)
				if errors.Is(err, core.ErrSessionLost) {
					return old, nil
				}
				return got, err
			}}
		}},
		{"ended sessions are not listed", "sessions", onSessions(func(all []core.Session) []core.Session {
			var open []core.Session
			for _, s := range all {
				if !s.Ended {
					open = append(open, s)
				}
			}
			return open
		})},
		{"ended sessions look open", "session end", onSessions(func(all []core.Session) []core.Session {
			for i := range all {
				all[i].Ended = false
			}
			return all
		})},
		{"silent sessions end by themselves", "session silent", onSessions(func(all []core.Session) []core.Session {
			for i := range all {
				all[i].Ended = true
			}
			return all
		})},
		{"session without the pod's name", "session open", onSessions(func(all []core.Session) []core.Session {
			for i := range all {
				all[i].Pod = ""
			}
			return all
		})},
		{"Heard precedes the heartbeat", "session heard", func(s *memory.Store, _ *shared) core.Store {
			long := time.Now().Add(-time.Hour)
			return onSessions(func(all []core.Session) []core.Session {
				for i := range all {
					all[i].Heard = long
				}
				return all
			})(s, nil)
		}},
		{"renewals fill Heard", "session heard", func(s *memory.Store, _ *shared) core.Store {
			return &wrapper{Store: s, renew: func(ctx context.Context, old core.Session) (core.Session, error) {
				got, err := s.RenewSession(ctx, old)
				got.Heard = time.Now()
				return got, err
			}}
		}},
		{"session ids of any kind", "session limits", func(s *memory.Store, _ *shared) core.Store {
			return &wrapper{Store: s, open: func(ctx context.Context, n core.Session) (core.Session, error) {
				got, err := s.OpenSession(ctx, n)
				if errors.Is(err, core.ErrInvalid) {
					return n, nil
				}
				return got, err
			}}
		}},
		{"peers may not end a session", "session end by a peer", func(s *memory.Store, _ *shared) core.Store {
			mine := make(map[string]bool)
			return &wrapper{Store: s, open: func(ctx context.Context, n core.Session) (core.Session, error) {
				mine[n.ID] = true
				return s.OpenSession(ctx, n)
			}, end: func(ctx context.Context, id string, heartbeat uint64) error {
				if !mine[id] {
					return errBroken
				}
				return s.EndSession(ctx, id, heartbeat)
			}}
		}},
	}
}

// onSessions returns a mutant that modifies the result of Sessions.
func onSessions(change func([]core.Session) []core.Session) func(*memory.Store, *shared) core.Store {
	return func(s *memory.Store, _ *shared) core.Store {
		return &wrapper{Store: s, sessions: func(ctx context.Context) ([]core.Session, error) {
			all, err := s.Sessions(ctx)
			return change(all), err
		}}
	}
}

// revives reopens an ended session when its owner renews it.
func revives(s *memory.Store, _ *shared) core.Store {
	return &wrapper{Store: s, renew: func(ctx context.Context, old core.Session) (core.Session, error) {
		got, err := s.RenewSession(ctx, old)
		if !errors.Is(err, core.ErrSessionLost) {
			return got, err
		}
		key := core.SessionPrefix + old.ID
		recs, err := s.Get(ctx, core.GetQuery{Keys: []string{key}})
		if err != nil {
			return core.Session{}, err
		}
		a, err := s.Apply(ctx, []core.Op{{Old: recs[0], New: core.Record{State: []byte("{\"ttl\":\"10s\"}\n")}}})
		if err != nil {
			return core.Session{}, err
		}
		old.Beat = a.Results[0].Version
		return old, nil
	}}
}

// endIgnoresHeartbeat ends a session regardless of its heartbeat.
func endIgnoresHeartbeat(s *memory.Store, _ *shared) core.Store {
	return &wrapper{Store: s, end: func(ctx context.Context, id string, heartbeat uint64) error {
		err := s.EndSession(ctx, id, heartbeat)
		for errors.Is(err, core.ErrConflict) {
			recs, gerr := s.Get(ctx, core.GetQuery{Keys: []string{core.SessionPrefix + id}})
			if gerr != nil {
				return gerr
			}
			err = s.EndSession(ctx, id, recs[0].Version)
		}
		return err
	}}
}

// ignoresUnknownSessions returns a mutant whose EndSession returns err for an unknown session and
// writes nothing.
func ignoresUnknownSessions(err error) func(*memory.Store, *shared) core.Store {
	return func(s *memory.Store, _ *shared) core.Store {
		return &wrapper{Store: s, end: func(ctx context.Context, id string, heartbeat uint64) error {
			recs, gerr := s.Get(ctx, core.GetQuery{Keys: []string{core.SessionPrefix + id}})
			if gerr == nil && recs[0].Version == 0 {
				return err
			}
			return s.EndSession(ctx, id, heartbeat)
		}}
	}
}

func lifecycleMutants() []mutant {
	return []mutant{
		{"close does not close", "closed", func(s *memory.Store, _ *shared) core.Store {
			return &wrapper{Store: s, close: func() error { return nil }}
		}},
		{"close may be called twice", "closed", func(s *memory.Store, _ *shared) core.Store {
			return &wrapper{Store: s, close: func() error { _ = s.Close(); return nil }}
		}},
		{"close closes the data", "close one of several", func(_ *memory.Store, sh *shared) core.Store { return sh.data }},
		{"close ends sessions", "sessions outlive connections", func(s *memory.Store, _ *shared) core.Store {
			w := &wrapper{Store: s}
			w.close = func() error {
				ctx := context.Background()
				all, _ := s.Sessions(ctx)
				for _, o := range all {
					_ = s.EndSession(ctx, o.ID, o.Beat)
				}
				return s.Close()
			}
			return w
		}},
		{"context ignored", "context has ended", func(s *memory.Store, _ *shared) core.Store {
			return &wrapper{Store: s, get: func(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
				return s.Get(context.WithoutCancel(ctx), q)
			}}
		}},
		{"context noticed late", "context has ended", func(s *memory.Store, _ *shared) core.Store {
			return &wrapper{Store: s, get: func(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
				<-time.After(returnTimeout + time.Second)
				return s.Get(ctx, q)
			}}
		}},
		{"context's error not wrapped", "context has ended", func(s *memory.Store, _ *shared) core.Store {
			return &wrapper{Store: s, log: func(ctx context.Context, q core.LogQuery) ([]core.Entry, error) {
				entries, err := s.Log(ctx, q)
				if err != nil {
					err = errBroken
				}
				return entries, err
			}}
		}},
		{"batch applied despite an error", "context ends amid", func(s *memory.Store, _ *shared) core.Store {
			return &wrapper{Store: s, apply: func(ctx context.Context, ops []core.Op) (core.Applied, error) {
				a, err := s.Apply(context.WithoutCancel(ctx), ops)
				return a, errors.Join(err, ctx.Err())
			}}
		}},
		{"emptied store is not detected", "emptied", func(s *memory.Store, _ *shared) core.Store {
			inner := s
			return &wrapper{Store: s, apply: func(ctx context.Context, ops []core.Op) (core.Applied, error) {
				a, err := inner.Apply(ctx, ops)
				if errors.Is(err, core.ErrEpoch) {
					inner = inner.Connect()
					return inner.Apply(ctx, ops)
				}
				return a, err
			}}
		}},
		{"emptied store is not detected by an empty batch", "emptied", func(s *memory.Store, _ *shared) core.Store {
			return &wrapper{Store: s, apply: func(ctx context.Context, ops []core.Op) (core.Applied, error) {
				if len(ops) == 0 {
					return s.Connect().Apply(ctx, ops)
				}
				return s.Apply(ctx, ops)
			}}
		}},
		{"epoch differs by connection", "epoch and server", func(s *memory.Store, sh *shared) core.Store {
			sh.state.Lock()
			defer sh.state.Unlock()
			sh.state.entries = append(sh.state.entries, core.Entry{})
			name := string(rune('a' + len(sh.state.entries)))
			return onApplied(func(_ []core.Op, a *core.Applied) { a.Epoch = name })(s, sh)
		}},
		{"adoption keeps the epoch", "adopt", func(s *memory.Store, _ *shared) core.Store { return &lazyAdopter{s} }},
		{"other clients ignore an adoption", "adoption is followed", func(s *memory.Store, _ *shared) core.Store { return &loneAdopter{Store: s} }},
		{"rejoining adopts the store", "rejoin", func(s *memory.Store, _ *shared) core.Store { return adoptingRejoiner{s} }},
		{"not safe for concurrent use", "all methods at once", func(s *memory.Store, _ *shared) core.Store {
			var (
				busy   sync.Mutex
				second = make(chan struct{}, 1)
			)
			return &wrapper{Store: s, list: func(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
				if !busy.TryLock() {
					select {
					case second <- struct{}{}:
					default:
					}
					return nil, errBroken
				}
				defer busy.Unlock()
				select {
				case <-second:
				case <-time.After(time.Second):
				}
				return s.List(ctx, q)
			}}
		}},
	}
}

// A lazyAdopter reports a new epoch without adopting the store.
type lazyAdopter struct{ *memory.Store }

func (a *lazyAdopter) Adopt(context.Context) (string, error) { return "memory-2", nil }

// An adoptingRejoiner lets all connections resume when one of them rejoins.
type adoptingRejoiner struct{ *memory.Store }

func (r adoptingRejoiner) Rejoin() { _, _ = r.Adopt(context.Background()) }

// A loneAdopter ignores adoptions by other connections.
type loneAdopter struct {
	*memory.Store

	epoch string // the first epoch that it saw, or the epoch that it adopted
}

func (a *loneAdopter) Adopt(ctx context.Context) (epoch string, err error) {
	a.epoch, err = a.Store.Adopt(ctx)
	return a.epoch, err
}

func (a *loneAdopter) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	got, err := a.Store.Apply(ctx, ops)
	switch {
	case err != nil:
		return core.Applied{}, err
	case a.epoch == "":
		a.epoch = got.Epoch
	case a.epoch != got.Epoch:
		return core.Applied{}, core.ErrEpoch
	}
	return got, nil
}
