package web

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestErrorResponsesAreBounded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		long := strings.Repeat("<", 100_000)
		var manyKeys strings.Builder
		for i := range 100 {
			fmt.Fprintf(&manyKeys, `,"%d%s":1`, i, long[:2000])
		}
		for _, c := range []struct {
			method, path, body, cause string
			limit                     int
		}{
			{"PUT", "jobs/a", `{"schedule":"manual","timeout":"` + long + `"}`, "timeout", 32 << 10},
			{"PUT", "jobs/a", `{"schedule":"manual","overlap":"` + long + `"}`, "overlap", 32 << 10},
			{"POST", "tasks", `{"handler":"x","at":"` + long + `"}`, "not a valid timestamp", 32 << 10},
			{"POST", "tasks", `{"handler":"x","` + long + `":1}`, "not a known field", 32 << 10},
			{"POST", "tasks", `{"handler":"x"` + manyKeys.String() + `}`, "not a known field", 256 << 10},
			{"POST", "rpc/Job", `["` + long + `"]`, "bytes omitted", 64 << 10},
		} {
			w := b.send(c.method, "/api/v1/"+c.path, c.body)
			if w.Code >= http.StatusInternalServerError || w.Body.Len() > c.limit || !strings.Contains(w.Body.String(), c.cause) {
				t.Errorf("%s %.50s: got %d with %d bytes: %.200s", c.path, c.body, w.Code, w.Body.Len(), w.Body)
			}
		}
	})
}
