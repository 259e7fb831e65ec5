package web

import (
	"net/http"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestRepeatedHoldWarnsIfItIsNoLongerStrict(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		for _, body := range []string{`{"reason": "x", "strict": true}`, `{"reason": "y", "strict": true}`, `{"reason": "x", "queue": "mail"}`} {
			b.want(http.StatusOK, `"warnings":[]`, "PUT", "maintenance/hold", body)
		}
		b.want(http.StatusOK, "the hold on the fleet is no longer strict", "PUT", "maintenance/hold", `{"reason": "x"}`)
	})
}
