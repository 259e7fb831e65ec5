package httpserver

import (
	"context"
	"crypto/rand"
	"net"
	"net/http"

	"github.com/belfry-io/belfry/internal/localuser"
	"github.com/belfry-io/belfry/web"
)

// admitOwner sets up a loopback server that has no authentication flags. If the system cannot
// identify the owner's connections, the owner signs in with a generated token instead.
func (w *Server) admitOwner() {
	if localuser.Available() {
		w.options.Trust = fromOwner
		return
	}
	w.generatedToken = rand.Text()
	w.options.Token = w.generatedToken
}

// SignInURL returns the URL at which the owner opens the dashboard. A generated token is in the
// fragment, which browsers do not send.
func (w *Server) SignInURL() string {
	if w.generatedToken == "" {
		return w.URL()
	}
	return w.URL() + "#token=" + w.generatedToken
}

type ownerKey struct{}

// markOwner records in a connection's context whether its client is the server's account or root.
func markOwner(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, ownerKey{}, localuser.CheckClient(c) == nil)
}

// fromOwner reports whether the server's account or root has sent a request on its own behalf. A
// reverse proxy may run as either, but sends the requests of others.
func fromOwner(r *http.Request) bool {
	for _, header := range []string{"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-IP"} {
		if r.Header.Get(header) != "" {
			return false
		}
	}
	owner, _ := r.Context().Value(ownerKey{}).(bool)
	return owner && web.IsLoopback(r.Host)
}
