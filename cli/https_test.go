package cli

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// TestHTTPSScript deploys the job files of two teams over HTTPS, and then replaces the certificate.
func TestHTTPSScript(t *testing.T) {
	t.Parallel()
	runScripts(t, startScriptRedis(t), []string{"testdata/https/teams.txtar"}, func(env *testscript.Env) error {
		for _, name := range []string{"old", "new"} {
			authority := proctest.NewAuthority(t)
			pair := authority.Sign("127.0.0.1", time.Now().Add(time.Hour))
			for suffix, from := range map[string]string{"-ca.pem": authority.File, ".pem": pair.Cert, ".key": pair.Key} {
				if err := os.Link(from, filepath.Join(env.WorkDir, name+suffix)); err != nil {
					return err
				}
			}
		}
		return nil
	})
}
