package web

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

const (
	publicHost = "belfry.example.com:8443" // only ever sent as a header
	proxyToken = "0123456789abcdef"

	// nginxMain replaces the distribution's nginx.conf and keeps all files in the test's directory.
	nginxMain = `daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
http {
	access_log off; client_body_temp_path tmp; proxy_temp_path tmp;
	fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
`
)

// An nginx is a real reverse proxy in front of a pod.
type nginx struct {
	addr   string
	client *http.Client
}

func fileText(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// startNginx runs the configuration in docs/operations/access.md. edits holds pairs of old and new text.
func startNginx(t *testing.T, hosts []string, edits ...string) *nginx {
	t.Helper()
	bin := proctest.Find(t, "nginx", "nginx")
	pod := httptest.NewServer(newFixture(t, Options{Token: proxyToken, Hosts: hosts, Logger: slog.New(slog.DiscardHandler)}).handler)
	t.Cleanup(pod.Close)
	dir, addr, ca := t.TempDir(), proctest.QuietAddr(t), proctest.NewAuthority(t)
	cert := ca.Sign("127.0.0.1", time.Now().Add(time.Hour))
	_, site, _ := strings.Cut(fileText(t, "../docs/operations/access.md"), "```nginx\n")
	site, _, _ = strings.Cut(site, "```")
	edits = append(edits, "listen 443", "listen "+addr, "http://127.0.0.1:8080", pod.URL,
		"/etc/ssl/certs/belfry.pem", cert.Cert, "/etc/ssl/private/belfry.key", cert.Key)
	for i := 0; i+1 < len(edits); i += 2 {
		if strings.Count(site, edits[i]) != 1 {
			t.Fatalf("the documented configuration must contain %q once", edits[i])
		}
		site = strings.Replace(site, edits[i], edits[i+1], 1)
	}
	if err := os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(nginxMain+site+"}"), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), bin, "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the test's context kills it
	waitfor.Condition(t, "nginx listens", func() bool {
		c, err := net.Dial("tcp", addr)
		return err == nil && c.Close() == nil
	})
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(fileText(t, ca.File)))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	return &nginx{addr, &http.Client{Transport: transport, Timeout: waitfor.Limit}}
}

// A proxied is a response whose body is closed when the test ends.
type proxied struct{ *http.Response }

// expect sends a request such as "GET /" with a browser's Host and Origin, and checks the status.
func (n *nginx) expect(t *testing.T, status int, line, body string, headers ...string) proxied {
	t.Helper()
	method, path, _ := strings.Cut(line, " ")
	r, err := http.NewRequestWithContext(t.Context(), method, "https://"+n.addr+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Host = publicHost
	r.Header.Set("Origin", "https://"+publicHost)
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	res, err := n.client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = res.Body.Close() })
	if res.StatusCode != status {
		text, err := io.ReadAll(res.Body)
		t.Fatalf("%s %q: status %d, want %d: %s (%v)", line, headers, res.StatusCode, status, text, err)
	}
	return proxied{res}
}

// await reads the body until a line contains text.
func (p proxied) await(t *testing.T, text string) {
	t.Helper()
	lines := bufio.NewScanner(p.Body)
	for lines.Scan() {
		if strings.Contains(lines.Text(), text) {
			return
		}
	}
	t.Errorf("the response ended without %q: %v", text, lines.Err())
}

func TestRelease_DocumentedNginxConfiguration(t *testing.T) {
	const job = `{"schedule": "manual", "handler": "work"}`
	n := startNginx(t, []string{"belfry.example.com"})
	n.expect(t, 401, "GET /api/v1/jobs", "")
	signedIn := n.expect(t, 204, "PUT /api/v1/session", `{"token": "`+proxyToken+`"}`)
	cookie, key := signedIn.Cookies()[0], sessionKeyHeader+": "+signedIn.Header.Get(sessionKeyHeader)
	if !cookie.Secure {
		t.Error("the session cookie is not Secure")
	}
	session := "Cookie: " + cookie.Name + "=" + cookie.Value
	n.expect(t, 403, "PUT /api/v1/jobs/a", job, session, key, "Origin: https://other.example.com")
	n.expect(t, 201, "PUT /api/v1/jobs/large", job+strings.Repeat(" ", 3<<19), session, key)
	n.expect(t, 304, "GET /app.js", "", "If-None-Match: "+n.expect(t, 200, "GET /app.js", "").Header.Get("ETag"))

	t.Run("bearer", func(t *testing.T) {
		for _, scheme := range []string{"Bearer ", "bearer ", "BEARER  "} {
			n.expect(t, 200, "GET /metrics", "", "Authorization: "+scheme+proxyToken)
			n.expect(t, 401, "GET /metrics", "", "Authorization: "+scheme+"wrong")
		}
	})
	t.Run("stream", func(t *testing.T) {
		stream := n.expect(t, 200, "GET /api/v1/jobs", "", session, key, "Accept: text/event-stream")
		stream.await(t, "event: state")
		n.expect(t, 201, "PUT /api/v1/jobs/streamed", job, session, key)
		stream.await(t, "streamed")
	})
	for kind, bodies := range map[string][2]string{
		"jobs":      {job, `{"schedule": "manual", "handler": "bad"}`},
		"calendars": {`{"days": [{"day": "2090-01-01"}]}`, `{"days": [{"day": "2090-01-02"}]}`},
	} {
		t.Run("ETags of "+kind, func(t *testing.T) {
			path := " /api/v1/" + kind + "/x"
			n.expect(t, 201, "PUT"+path, bodies[0], session, key)
			tag := n.expect(t, 200, "GET"+path, "", session, key).Header.Get("ETag")
			if !strings.HasPrefix(tag, "W/") {
				t.Fatalf("nginx did not weaken the ETag %s", tag)
			}
			next := n.expect(t, 200, "PUT"+path, bodies[1], session, key, "If-Match: "+tag).Header.Get("ETag")
			n.expect(t, 412, "DELETE"+path, "", session, key, "If-Match: "+tag)
			n.expect(t, 204, "DELETE"+path, "", session, key, "If-Match: "+strings.TrimSuffix(next, `"`)+`-gzip"`)
		})
	}
}

func TestRelease_NginxMistakesNameTheirRemedy(t *testing.T) {
	const signIn, token = "PUT /api/v1/session", `{"token": "` + proxyToken + `"}`
	startNginx(t, nil).expect(t, 421, signIn, token).await(t, "--http-hosts")
	for _, host := range []string{"$proxy_host", "$host"} {
		startNginx(t, []string{publicHost}, "$http_host", host).expect(t, 403, signIn, token).await(t, "Host $http_host")
	}
}
