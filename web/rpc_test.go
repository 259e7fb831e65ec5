package web

import (
	"net/http"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A request within the size limit must not decode to gigabytes, nor cause an error for each value.
func TestCallWithManyValues(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		for _, tc := range []struct {
			method, value string
			count         int
			want          string
		}{
			{"Put", "{}", 5_000, "and 4900 more errors"},
			{"Put", "{}", 400_000, "too many values"},
			{"Put", "null", 200_000, "too many values"},
			{"DeleteAll", `""`, 3_000_000, "too many values"},
		} {
			body := "[[" + strings.Repeat(tc.value+",", tc.count-1) + tc.value + "]]"
			response := b.send(http.MethodPost, "/api/v1/rpc/"+tc.method, body, "Content-Type", "application/json").Body.String()
			if !strings.Contains(response, tc.want) || len(response) > 1<<20 {
				t.Errorf("%s with %d times %s: a response of %d bytes: %.200s", tc.method, tc.count, tc.value, len(response), response)
			}
		}
	})
}
