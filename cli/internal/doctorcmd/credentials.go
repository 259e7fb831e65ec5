package doctorcmd

import (
	"context"
	"errors"
	"time"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/credexpiry"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/internal/rpc"
)

// readCredentials adds the tokens and the findings about the HTTPS certificate. Each store checks its
// own certificates.
func readCredentials(ctx context.Context, s client.Client, cluster *health.Cluster) (err error) {
	var used rpc.Credentials
	if api, ok := s.(*rpc.Client); ok {
		used = rpc.CredentialsOf(api)
	}
	if used.TLS != nil {
		var certificates credexpiry.Certificates
		certificates.AddServer("the HTTPS server", used.TLS)
		cluster.Store.Findings = append(cluster.Store.Findings, certificates.Findings(time.Now())...)
	}

	cluster.Tokens, err = s.Tokens(ctx)
	if errors.Is(err, core.ErrRefused) || errors.Is(err, core.ErrForbidden) { // only an admin can list tokens
		cluster.OwnToken = admintype.Token{Created: used.TokenCreated, Expires: used.TokenExpires}
		return nil
	}
	return err
}
