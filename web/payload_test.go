package web

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/jobfile"
	"github.com/belfry-io/belfry/transfer"
)

func pickText(r *rand.Rand, choices ...string) string { return choices[r.IntN(len(choices))] }

// arbitraryJSON returns a value with spellings that an encoder may want to change.
func arbitraryJSON(r *rand.Rand, depth int) string {
	switch kind := r.IntN(6); {
	case kind == 0:
		return pickText(r, "null", "true", "1", "-0", "1.50", "1E3", "1e999", "12345678901234567890123", `{"$base64":"aGk="}`, `{"$base64":1}`)
	case kind <= 2 || depth == 0:
		return `"` + pickText(r, "a b", "<", "&", "é", "\u2028", "\u0085", "\ufeff", "\x7f", "\xff", "${x}", "yes",
			`\/`, `\"`, `\\`, `\n`, `\b`, `\u003c`, `\u003C`, `\u00e9`, `\u2029`, `\ud800`, fmt.Sprintf(`\u%04x`, r.IntN(40))) + `"`
	case kind == 3:
		return "[" + arbitraryJSON(r, depth-1) + "]"
	case kind == 4:
		return `{"z":` + arbitraryJSON(r, depth-1) + `,"a":` + arbitraryJSON(r, depth-1) + "}"
	}
	return pickText(r, "", " ", "\t") + arbitraryJSON(r, depth-1) + pickText(r, "", "\n", "\r\n")
}

func arbitraryPayloads() [][]byte {
	all := [][]byte{nil, []byte("null"), []byte(" 1"), []byte(" "), []byte("{\n  \"id\": 1\n}")}
	r := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		all = append(all, []byte(arbitraryJSON(r, 2)))
	}
	for range 40 {
		noise := make([]byte, r.IntN(12))
		for i := range noise {
			noise[i] = byte(r.Uint32())
		}
		all = append(all, noise)
	}
	return all
}

func (b *fixture) noError(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// relay passes a job through both HTTP protocols and both export formats, and checks that none of
// them counts as a change. It returns the payload that comes out.
func (b *fixture) relay(job core.Job) core.Payload {
	b.t.Helper()
	ctx, rpc := b.t.Context(), b.remote([]string{"", ""})
	b.noError(rpc.Put(ctx, job))
	stored := func() uint64 {
		recs, err := b.store.Get(ctx, core.GetQuery{Keys: []string{"job/" + job.ID}})
		b.noError(err)
		return recs[0].Version
	}
	version := stored()

	var response struct {
		Definition json.RawMessage `json:"definition"`
	}
	b.noError(json.Unmarshal(b.send(http.MethodGet, "/api/v1/jobs/"+job.ID, "").Body.Bytes(), &response))
	b.read(http.MethodPut, "/api/v1/jobs/"+job.ID, string(response.Definition))
	status, err := rpc.Job(ctx, job.ID)
	b.noError(err)

	jobs := []core.Job{status.Job}
	for _, format := range []jobfile.Format{jobfile.YAML, jobfile.JSON} {
		var file bytes.Buffer
		b.noError((&jobfile.File{Jobs: jobs}).Write(&file, format))
		read, err := jobfile.Read("jobs."+string(format), &file)
		b.noError(err)
		jobs = read.Jobs
		b.put(jobs...)
	}
	if stored() != version {
		b.t.Errorf("the job with the payload %q was changed", job.Payload.Bytes())
	}
	return jobs[0].Payload
}

// runRestored restores a backup in a new store, and returns the payloads that the handler "keep"
// receives there, by task ID.
func (b *fixture) runRestored() map[string][]byte {
	b.t.Helper()
	var backup bytes.Buffer
	_, err := transfer.Backup(b.t.Context(), b.store, &backup, transfer.BackupOptions{})
	b.noError(err)
	store := memory.New()
	defer store.Close()
	_, err = transfer.Restore(b.t.Context(), store, bytes.NewReader(backup.Bytes()), transfer.RestoreOptions{})
	b.noError(err)

	s, err := core.New(store, nil)
	b.noError(err)
	var mu sync.Mutex
	received := map[string][]byte{}
	s.Handle("keep", func(_ context.Context, run core.Run) error {
		mu.Lock()
		defer mu.Unlock()
		received[strings.TrimPrefix(run.Job, "keep~")] = run.Payload.Bytes()
		return nil
	})
	ctx, cancel := context.WithTimeout(b.t.Context(), 10*time.Second)
	defer cancel()
	b.noError(s.Run(ctx))
	return received
}

// TestHeavy_BytesArriveUnchanged sends arbitrary bytes along every path that a payload can take.
func TestHeavy_BytesArriveUnchanged(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b, sent := newFixture(t, Options{}), arbitraryPayloads()
		for i, data := range sent {
			payload := b.relay(core.Job{ID: fmt.Sprint("job-", i), Schedule: core.Manual(), Payload: core.Bytes(data)})
			task, err := json.Marshal(core.Task{Handler: "keep", ID: fmt.Sprint(i), Payload: payload})
			b.noError(err)
			b.read(http.MethodPost, "/api/v1/tasks", string(task))
		}
		received := b.runRestored()
		for i, want := range sent {
			if got, ran := received[fmt.Sprint(i)]; !ran || !slices.Equal(got, want) {
				t.Errorf("sent %q, received %q (ran: %t)", want, got, ran)
			}
		}
	})
}

// TestJSONValuesStayReadable checks that a payload that was given as JSON never turns into base64.
func TestJSONValuesStayReadable(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		job := core.Job{ID: "a", Schedule: core.Manual(), Payload: core.RawJSON([]byte(`{"run": "a > b"}`))}
		got, err := newFixture(t, Options{}).relay(job).MarshalJSON()
		if want := `{"run":"a \u003e b"}`; err != nil || string(got) != want {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
	})
}
