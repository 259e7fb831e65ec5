package postgres

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/belfry-io/belfry/core"
)

func TestStore(t *testing.T) {
	start(t).on(t, restored, olderAdoption, dropped, clockPutBack, noDeadlock, largeBatch, silentClient, dueUsesItsIndex, noSchema)
}

// open opens a store that is closed when the test ends.
func open(t *testing.T, address string) *Store {
	t.Helper()
	s, err := Open(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// put returns an operation that replaces the state of the given record version.
func put(key string, version uint64, state string) core.Op {
	return core.Op{Old: core.Record{Key: key, Version: version}, New: core.Record{Queue: "q", State: []byte(state)}}
}

// must applies one operation, requires it to succeed and returns the new version.
func must(t *testing.T, s *Store, op core.Op) uint64 {
	t.Helper()
	a, err := s.Apply(t.Context(), []core.Op{op})
	if err != nil {
		t.Fatal(err)
	}
	if a.Results[0].Err != nil {
		t.Fatal(a.Results[0].Err)
	}
	return a.Results[0].Version
}

// TestServerCrash crashes and restarts the server. Acknowledged writes must survive, the server
// identity must change, and the store and its watch must reconnect.
func TestServerCrash(t *testing.T) {
	srv := start(t)
	s := open(t, srv.url(srv.place()))
	v := must(t, s, put("a", 0, "before"))
	before, err := s.Apply(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	heard := make(chan core.Change, 1000)
	ctx, cancel := context.WithCancel(t.Context())
	var watch sync.WaitGroup
	watch.Go(func() {
		_ = s.Watch(ctx, func(c core.Change) {
			select {
			case heard <- c:
			default:
			}
		})
	})
	defer watch.Wait()
	defer cancel()

	srv.end(syscall.SIGQUIT)
	if a, err := s.Apply(t.Context(), []core.Op{put("b", 0, "away")}); err == nil && !errors.Is(a.Results[0].Err, core.ErrUncertain) {
		t.Errorf("a server that is away answered %v", a.Results)
	}
	srv.run()
	var after core.Applied
	eventually(t, func() error {
		after, err = s.Apply(t.Context(), nil)
		return err
	})
	if after.Epoch != before.Epoch || after.Server == before.Server {
		t.Errorf("after the crash: epoch %q, before %q; server %q, before %q", after.Epoch, before.Epoch, after.Server, before.Server)
	}
	op := put("a", v, "of the former server")
	op.Server = before.Server
	if a, err := s.Apply(t.Context(), []core.Op{op}); err != nil || !errors.Is(a.Results[0].Err, core.ErrMoved) {
		t.Errorf("an operation of the former server: %v, %v", a.Results, err)
	}
	n := 0
	eventually(t, func() error {
		n++
		op := put(fmt.Sprint("told-", n), 0, "")
		op.Announce = true
		must(t, s, op)
		select {
		case <-heard:
			return nil
		default:
			return errors.New("the watch hears nothing after the crash")
		}
	})
	must(t, s, put("a", v, "after"))
}

// TestAnswerLost drops the response to a batch that was applied. The batch must be reported as
// uncertain and must not block other clients. A batch that could not be sent must not be reported
// as uncertain.
func TestAnswerLost(t *testing.T) {
	srv := start(t)
	schema := srv.place()
	behind, address := srv.through(t, schema)
	s, peer := open(t, address), open(t, srv.url(schema))
	v := must(t, s, put("a", 0, "one"))
	behind.silence()
	ctx, cancel := context.WithCancel(t.Context())
	answer := make(chan error, 1)
	go func() {
		a, err := s.Apply(ctx, []core.Op{put("a", v, "two"), put("b", 0, "new")})
		if err == nil {
			err = errors.Join(a.Results[0].Err, a.Results[1].Err)
		}
		answer <- err
	}()
	var r []core.Record
	eventually(t, func() (err error) {
		if r, err = peer.Get(t.Context(), core.GetQuery{Keys: []string{"a"}}); err == nil && string(r[0].State) != "two" {
			err = fmt.Errorf("the change has not arrived: %v", r)
		}
		return err
	})
	must(t, peer, put("a", r[0].Version, "three"))
	cancel()
	if err := <-answer; !errors.Is(err, core.ErrUncertain) {
		t.Errorf("the lost answer: %v", err)
	}
	behind.stop()
	if _, err := s.Apply(t.Context(), []core.Op{put("c", 0, "")}); err == nil || errors.Is(err, core.ErrUncertain) {
		t.Errorf("no server: %v", err)
	}
}

// restored restores a backup while clients are connected. A client that saw a commit missing from
// the backup must be rejected until Adopt is called.
func restored(t *testing.T, srv *server) {
	schema := srv.place()
	s, idle := open(t, srv.url(schema)), open(t, srv.url(schema))
	must(t, s, put("a", 0, "kept"))
	must(t, idle, put("b", 0, "kept"))
	dump := filepath.Join(filepath.Dir(srv.dir), "dump")
	srv.tool("pg_dump", "--schema", schema, "--file", dump, "postgres")
	must(t, s, put("c", 0, "lost"))
	srv.exec("DROP SCHEMA " + schema + " CASCADE")
	srv.tool("psql", "--quiet", "--set", "ON_ERROR_STOP=1", "--file", dump, "postgres")

	must(t, idle, put("d", 0, "it has seen nothing of what was lost"))
	must(t, idle, put("e", 0, "and writes more than that"))
	for _, ops := range [][]core.Op{nil, {put("f", 0, "")}, nil} {
		if _, err := s.Apply(t.Context(), ops); !errors.Is(err, core.ErrEpoch) {
			t.Fatalf("after a restored backup: %v", err)
		}
	}
	epoch, err := idle.Adopt(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	must(t, idle, put("g", 0, ""))
	if _, err := s.Apply(t.Context(), []core.Op{put("h", 0, "")}); !errors.Is(err, core.ErrEpoch) {
		t.Errorf("what was computed before the adoption: %v", err)
	}
	must(t, s, put("h", 0, ""))
	if a, err := s.Apply(t.Context(), nil); err != nil || a.Epoch != epoch {
		t.Errorf("epoch %q, %v; want %q", a.Epoch, err, epoch)
	}
}

// olderAdoption restores a backup whose epoch was created by Adopt, but as a replacement for an
// epoch other than the client's.
func olderAdoption(t *testing.T, srv *server) {
	schema := srv.place()
	s := open(t, srv.url(schema))
	if _, err := s.Adopt(t.Context()); err != nil {
		t.Fatal(err)
	}
	dump := filepath.Join(filepath.Dir(srv.dir), "dump")
	srv.tool("pg_dump", "--schema", schema, "--file", dump, "postgres")
	if _, err := s.Adopt(t.Context()); err != nil {
		t.Fatal(err)
	}
	srv.exec("DROP SCHEMA " + schema + " CASCADE")
	srv.tool("psql", "--quiet", "--set", "ON_ERROR_STOP=1", "--file", dump, "postgres")
	for range 3 {
		if _, err := s.Apply(t.Context(), nil); !errors.Is(err, core.ErrEpoch) {
			t.Fatalf("an epoch from before the client's: %v", err)
		}
	}
}

// dropped drops all tables and checks that a new client recreates them.
func dropped(t *testing.T, srv *server) {
	schema := srv.place()
	s := open(t, srv.url(schema))
	must(t, s, put("a", 0, ""))
	srv.exec("DROP SCHEMA " + schema + " CASCADE; CREATE SCHEMA " + schema)
	wantEpoch := func() {
		t.Helper()
		if _, err := s.Apply(t.Context(), []core.Op{put("b", 0, "")}); !errors.Is(err, core.ErrEpoch) {
			t.Fatalf("after everything was dropped: %v", err)
		}
	}
	wantEpoch()
	other := open(t, srv.url(schema))
	must(t, other, put("a", 0, ""))
	wantEpoch()
	wantEpoch()
	if _, err := s.Adopt(t.Context()); err != nil {
		t.Fatal(err)
	}
	must(t, s, put("b", 0, ""))
}

// clockPutBack simulates a clock that was set back by giving a record a version that is ahead of
// the clock.
func clockPutBack(t *testing.T, srv *server) {
	schema := srv.place()
	s := open(t, srv.url(schema))
	v := must(t, s, put("a", 0, ""))
	const ahead = 3600 * 1000000
	srv.exec(fmt.Sprintf("UPDATE %s.belfry_record SET version = version + %d", schema, ahead))
	v += ahead
	for range 3 {
		next := must(t, s, put("a", v, ""))
		gone := put("a", next, "")
		gone.Delete = true
		must(t, s, gone)
		again := must(t, s, put("a", 0, ""))
		if next <= v || again <= next {
			t.Errorf("versions %d, %d and, re-created, %d", v, next, again)
		}
		v = again
	}
}

// noDeadlock has clients create, update and delete the same keys in different orders. The only
// allowed error is a conflict.
func noDeadlock(t *testing.T, srv *server) {
	schema := srv.place()
	var wg sync.WaitGroup
	for id := range 6 {
		s := open(t, srv.url(schema))
		wg.Go(func() {
			rnd := rand.New(rand.NewPCG(1, uint64(id)))
			known := map[string]uint64{}
			for round := range 60 {
				var ops []core.Op
				for _, i := range rnd.Perm(40)[:15] {
					key := fmt.Sprint("key-", i)
					op := put(key, known[key], fmt.Sprint(round))
					op.Delete = known[key] != 0 && rnd.IntN(3) == 0
					op.Announce = rnd.IntN(3) == 0
					op.History = []core.Entry{{Slot: rnd.IntN(3), Time: time.Unix(int64(round), 0), Incident: true}}
					ops = append(ops, op)
				}
				a, err := s.Apply(t.Context(), ops)
				if err != nil {
					t.Error(err)
					return
				}
				for i, r := range a.Results {
					if r.Err != nil && !errors.Is(r.Err, core.ErrConflict) {
						t.Error(r.Err)
					}
					known[ops[i].Old.Key] = max(r.Version, r.Current.Version)
				}
			}
		})
	}
	wg.Wait()
}

// largeBatch sends a batch that needs more than one statement.
func largeBatch(t *testing.T, srv *server) {
	s := open(t, srv.url(srv.place()))
	spec := []byte(strings.Repeat("x", core.MaxSpec))
	var ops []core.Op
	for i := range 2*maxStatement/core.MaxSpec + 1 {
		op := put(fmt.Sprint("key-", i), uint64(i%2*7), "") // every second operation conflicts
		op.New.Spec = spec
		ops = append(ops, op)
	}
	a, err := s.Apply(t.Context(), ops)
	if err != nil || len(a.Results) != len(ops) {
		t.Fatalf("%d results, %v", len(a.Results), err)
	}
	for i, r := range a.Results {
		if granted := r.Err == nil && r.Version > 0; granted != (i%2 == 0) || !granted && !errors.Is(r.Err, core.ErrConflict) {
			t.Errorf("operation %d: version %d, %v", i, r.Version, r.Err)
		}
	}
}

// silentClient makes the server delete its client rows. A client that relies on its row must be
// rejected, and a long-idle client must continue with a new identity.
func silentClient(t *testing.T, srv *server) {
	schema := srv.place()
	s := open(t, srv.url(schema))
	must(t, s, put("a", 0, ""))
	srv.exec(fmt.Sprintf("UPDATE %s.belfry_client SET used = now() - interval '%s 1 minute'", schema, forgotten))
	open(t, srv.url(schema)) // Open deletes the rows of inactive clients
	if _, err := s.Apply(t.Context(), nil); !errors.Is(err, core.ErrEpoch) {
		t.Errorf("a client that was forgotten: %v", err)
	}
	s.mu.Lock()
	s.client.told = s.client.told.Add(-idle - time.Minute)
	s.mu.Unlock()
	must(t, s, put("b", 0, ""))
}

// dueUsesItsIndex checks in the query plan that Due does not scan records outside its time range.
func dueUsesItsIndex(t *testing.T, srv *server) {
	schema := srv.place()
	s := open(t, srv.url(schema))
	must(t, s, put("a", 0, ""))
	rows, err := s.pool.Query(t.Context(), "EXPLAIN "+recordPage(`due, key`, dueRows),
		[]byte("q"), []int32{1, 2}, time.Unix(0, 0), time.Unix(1, 0), []byte{}, 100)
	if err != nil {
		t.Fatal(err)
	}
	lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		t.Fatal(err)
	}
	plan := strings.Join(lines, "\n")
	for _, want := range []string{
		`Index Scan using belfry_due`, `Index Cond: \(\(queue = .*\(stripe = .*\(due < .*\(ROW\(due, key\) > ROW\(`,
	} {
		if !regexp.MustCompile(want).MatchString(plan) {
			t.Errorf("the plan has no %s:\n%s", want, plan)
		}
	}
}

// TestOpenRefuses opens unsafe and unreachable servers. The errors must include a remedy and must
// not include the password.
func TestOpenRefuses(t *testing.T) {
	srv := start(t, "fsync=off")
	cases := map[string]struct{ address, want string }{
		"a server that loses claims": {srv.url("public"), "ALTER SYSTEM SET fsync = on"},
		"another scheme":             {"mysql://user:secret@host/db", "postgres://"},
		"no URL":                     {"postgres://user:secret@host:port/db", ""},
		"an unknown parameter":       {srv.url("public") + "&pool_max_conns=many", "pool_max_conns"},
	}
	for name, c := range cases {
		s, err := Open(t.Context(), c.address)
		if err == nil {
			_ = s.Close()
		}
		if !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", name, err)
		}
	}
	srv.end(syscall.SIGQUIT)
	if _, err := Open(t.Context(), srv.url("public")); err == nil || errors.Is(err, core.ErrInvalid) {
		t.Errorf("no server: %v", err)
	}
}

// noSchema opens a store in a schema that does not exist.
func noSchema(t *testing.T, srv *server) {
	if _, err := Open(t.Context(), srv.url("none")); !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), "CREATE SCHEMA") {
		t.Errorf("got %v", err)
	}
}
