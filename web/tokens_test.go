package web

import (
	"net/http"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestNewTokenWarnsOfItsScope(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.want(http.StatusOK, `"warnings":["the prefix \"mail\" also matches`, "POST", "tokens", `{"name": "a", "role": "viewer", "prefixes": ["mail"]}`)
		b.want(http.StatusOK, "no more than the editor role", "POST", "tokens", `{"name": "b", "role": "admin", "prefixes": ["mail/"]}`)
		if resp := b.read("POST", "/api/v1/tokens", `{"name": "c", "role": "viewer", "prefixes": ["mail/"]}`); resp["warnings"] != nil {
			t.Errorf("a prefix with a slash has the warnings %v", resp["warnings"])
		}
	})
}
