package httpserver

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/web"
)

func TestConflictingUserHeadersAreLogged(t *testing.T) {
	for _, c := range []struct {
		header http.Header
		user   string
		warns  bool
	}{
		{http.Header{}, "", false},
		{http.Header{"Remote-User": {"ann"}}, "ann", false},
		{http.Header{"Remote-User": {"ann"}, "X-Forwarded-User": {"ann"}}, "ann", false},
		{http.Header{"Remote-User": {"ann"}, "X-Forwarded-User": {"bob"}}, "bob", true},
	} {
		var log strings.Builder
		server := &Server{options: web.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}}
		user, _ := server.forwardedUser(&http.Request{Method: http.MethodPost, Header: c.header})
		if user != c.user || strings.Contains(log.String(), "ignored=ann") != c.warns {
			t.Errorf("%v: the user is %q, and the log is %q", c.header, user, log.String())
		}
	}
}
