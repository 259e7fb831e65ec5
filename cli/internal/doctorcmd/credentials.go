package doctorcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/expiry"
	"github.com/belfry-io/belfry/internal/remote"
)

// checkCredentials reports the tokens and the HTTPS certificate that expire soon. Each store checks
// its own certificates.
func (d *diagnosis) checkCredentials(ctx context.Context, s client.Client) error {
	var used remote.Credentials
	if api, ok := s.(*remote.Client); ok {
		used = remote.CredentialsOf(api)
	}
	if used.TLS != nil {
		var certificates expiry.Certificates
		certificates.AddServer("the HTTPS server", used.TLS)
		for _, f := range certificates.Findings(time.Now()) {
			d.addFinding(f)
		}
	}

	tokens, err := s.Tokens(ctx)
	if errors.Is(err, core.ErrRefused) || errors.Is(err, core.ErrForbidden) { // only an admin can list tokens
		d.checkToken("the token of this command", used.TokenCreated, used.TokenExpires)
		return nil
	}
	for i := range tokens {
		if t := &tokens[i]; t.Valid(d.Time) {
			d.checkToken(fmt.Sprintf("the token %q", t.Name), t.Created, t.Expires)
		}
	}
	return err
}

func (d *diagnosis) checkToken(description string, created, expires time.Time) {
	if expires.IsZero() || !expiry.Soon(created, expires, d.Time) {
		return
	}
	d.add(notice, "token", description+" "+expiry.Describe(expires, d.Time),
		"create a replacement with belfry token create, switch the clients to it, and revoke the old token")
}
