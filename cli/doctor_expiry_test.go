package cli

import (
	"context"
	"encoding/json"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/web"
)

func tokenFile(t *testing.T, secret string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(name, []byte(secret), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// wantExpiring checks the credentials that doctor reports as expiring.
func wantExpiring(t *testing.T, url string, want ...string) {
	t.Helper()
	if got := expiring(t, url); !slices.Equal(got, want) {
		t.Errorf("doctor warns of %q, want %q", got, want)
	}
}

func expiring(t *testing.T, url string) []string {
	t.Helper()
	_, stdout, stderr := run(t, url, "doctor", "--output", "json")
	var report struct {
		Findings []struct {
			About   string `json:"about"`
			Problem string `json:"problem"`
		} `json:"findings"`
	}
	if err := json.Unmarshal([]byte(stdout), &report); err != nil {
		t.Fatal(err, stderr)
	}
	var names []string
	for _, f := range report.Findings {
		if f.About == "token" || f.About == "certificate" || f.About == "backend" {
			name, _, _ := strings.Cut(f.Problem, " expires in ")
			names = append(names, name)
		}
	}
	return names
}

func clientTLS(ca *proctest.Authority, c proctest.Certificate) string {
	return "?timeout=1m&tls_ca=" + ca.File + "&tls_cert=" + c.Cert + "&tls_key=" + c.Key
}

// The test certificates are valid for two days, so doctor warns in their last 12 hours.
func expiresSoon() time.Time  { return time.Now().Add(time.Hour) }
func expiresLater() time.Time { return time.Now().Add(20 * time.Hour) }

func TestDoctorWarnsOfRedisAndHTTPSCertificates(t *testing.T) {
	t.Parallel()
	ca := proctest.NewAuthority(t)
	redis, addr := proctest.StartTLSRedis(t, ca, ca.Sign("127.0.0.1", expiresSoon()))
	server := "the certificate of Redis at " + addr + ` ("127.0.0.1")`
	wantExpiring(t, "rediss://"+addr+clientTLS(ca, ca.Sign("cli", expiresLater())), server)

	https := ca.Sign("127.0.0.1", expiresSoon())
	api := startServe(t, "rediss://"+addr+clientTLS(ca, ca.Sign("pod", expiresSoon())), "--http-cert-file", https.Cert, "--http-key-file", https.Key)
	url := "https://" + api + "?ca_file=" + ca.File
	others := []string{`the client certificate ("pod")`, `the certificate of the HTTPS server ("127.0.0.1")`}
	wantExpiring(t, url, append([]string{server}, others...)...)

	// A renewal ends the warning, although the server keeps its connections to Redis.
	renewed := ca.Sign("127.0.0.1", expiresLater())
	redis.Command("CONFIG SET tls-cert-file " + renewed.Cert + " tls-key-file " + renewed.Key)
	wantExpiring(t, url, others...)
}

func TestDoctorWarnsOfRaftCertificates(t *testing.T) {
	t.Parallel()
	proctest.SkipIfShort(t, "starts a Raft member")
	ca := proctest.NewAuthority(t)
	addr := proctest.QuietAddr(t)
	member, err := all.Openers().Open(t.Context(), "raft://"+addr+clientTLS(ca, ca.Sign("127.0.0.1", expiresSoon()))+"&dir="+t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	wantExpiring(t, "raft://"+addr+clientTLS(ca, ca.Sign("cli", expiresSoon())),
		"the certificate of the Raft member at "+addr+` ("127.0.0.1")`, `the client certificate ("cli")`)
}

// startServe runs belfry serve on loopback until the test ends, and returns its address.
func startServe(t *testing.T, url string, args ...string) string {
	t.Helper()
	addr := proctest.QuietAddr(t)
	done := make(chan struct{})
	go func() {
		defer close(done)
		run(t, url, append([]string{"serve", "--http", addr}, args...)...)
	}()
	t.Cleanup(func() { <-done })
	waitfor.Condition(t, "the server is ready", func() bool {
		code, _, _ := run(t, "", "health", "--http", addr)
		return code == ExitOK
	})
	return addr
}

// A monthLaterStore reports a time that is 30 days ahead.
type monthLaterStore struct{ core.Store }

func (s monthLaterStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	applied, err := s.Store.Apply(ctx, ops)
	applied.Now = applied.Now.Add(30 * 24 * time.Hour)
	return applied, err
}

func TestDoctorWarnsOfTokens(t *testing.T) {
	t.Parallel()
	store := memory.New()
	defer store.Close()
	today, err := core.New(store, nil)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for name, days := range map[string]int{"admin": 0, "soon": 35, "later": 90, "expired": 10, "revoked": 35} {
		token := admintype.Token{Name: name, Role: admintype.RoleAdmin}
		if days > 0 {
			token.Role = admintype.RoleViewer
			token.Expires = time.Now().AddDate(0, 0, days)
		}
		secret, err := admin.New(today).CreateToken(t.Context(), token)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = tokenFile(t, secret)
	}
	if err := admin.New(today).RevokeToken(t.Context(), "revoked"); err != nil {
		t.Fatal(err)
	}

	later, err := core.New(monthLaterStore{store}, nil)
	if err != nil {
		t.Fatal(err)
	}
	const shared = "a shared read-only token"
	server := httptest.NewServer(web.Handler(later, &web.Options{ReadToken: shared}))
	defer server.Close()
	url := server.URL + "?token_file="
	wantExpiring(t, url+files["admin"], `the token "soon"`)
	wantExpiring(t, url+files["soon"], "the token of this command")
	wantExpiring(t, url+files["later"])
	wantExpiring(t, url+tokenFile(t, shared))
}
