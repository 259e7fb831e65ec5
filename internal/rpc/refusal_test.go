package rpc

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
)

func TestRedirectIsRefusedWithTheNewAddress(t *testing.T) {
	t.Parallel()
	resp := &http.Response{StatusCode: http.StatusFound, Header: http.Header{"Location": {"https://sso.test/login?state=hidden"}}, Body: http.NoBody}
	err := (&Client{URL: "https://belfry.test"}).refusal("RunNow", resp, nil)
	if !errors.Is(err, core.ErrRefused) || !strings.Contains(err.Error(), "a redirect to https://sso.test/login;") {
		t.Errorf("got %v", err)
	}
}
