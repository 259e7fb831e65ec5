package web

import (
	"strings"

	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/operation"
)

// A meResponse describes the client of the request.
type meResponse struct {
	Name           string            `json:"name,omitempty"` // the user or the named token; absent if unknown
	Authentication string            `json:"authentication"` // "cookie", "bearer", "proxy" or "none"
	Grants         []admintype.Grant `json:"grants"`

	// Permitted maps each operation that writes to the scopes in which the client may perform it.
	Permitted map[string][]operation.Scope `json:"permitted"`
}

func (q *request) me() (any, error) {
	return &meResponse{
		Name:           q.user.name,
		Authentication: q.authentication(),
		Grants:         orEmpty(q.user.access),
		Permitted:      operation.Permitted(q.user.access),
	}, nil
}

// authentication names the mechanism that has identified the client, in the order in which
// [api.credentials] tries them. DELETE /session signs out only a client that uses a cookie.
func (q *request) authentication() string {
	o := &q.api.opts
	scheme, token, _ := strings.Cut(q.Header.Get("Authorization"), " ")
	bearer := strings.EqualFold(scheme, "Bearer")
	named := strings.HasPrefix(strings.TrimSpace(token), admin.TokenPrefix)
	proxied := o.Identity != nil || o.User != nil
	needsToken := o.Trust == nil || !o.Trust(q.Request)
	switch {
	case bearer && (named || needsToken && !proxied):
		return "bearer"
	case proxied:
		return "proxy"
	case needsToken:
		return "cookie"
	}
	return "none"
}
