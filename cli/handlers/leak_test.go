//go:build unix

package handlers

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
)

const namesDummy = `"secrets":{"s":"env:DUMMY"}`

func dummy(value string) *Secrets {
	return &Secrets{Environ: []string{"DUMMY=" + value}, Allow: []string{"env:DUM*"}}
}

func serve(t *testing.T, handler http.HandlerFunc) string {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func requestWith(t *testing.T, secret, payload string) core.Outcome {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	return outcomeOf(t, (&HTTP{Client: client, Secrets: dummy(secret)}).Run, payload)
}

func TestHTTPReadsWholeResponse(t *testing.T) {
	t.Parallel()
	written := make(chan error, 1)
	url := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		_, err := io.WriteString(w, strings.Repeat(".", maxBody-6)+"dummy-token"+strings.Repeat(".", 16<<20))
		written <- err
	})
	o := requestWith(t, "dummy-token", `{"url":"`+url+`","body":"${s}","secrets_in":["body"],`+namesDummy+`}`)
	if err := <-written; err != nil || o.Error != "" || strings.Contains(o.Output, "dummy") {
		t.Errorf("server: %v; run: %q, %q", err, o.Error, strings.Trim(o.Output, "."))
	}
}

func TestHTTPRedirects(t *testing.T) {
	t.Parallel()
	echo := func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, "got %s [%s] [%s%s]", r.Method, body, r.Header.Get("X-Key"), r.Referer())
	}
	targets := map[string]string{"/same": "/", "/other": serve(t, echo)}
	url := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if code, err := strconv.Atoi(r.URL.RawQuery); err == nil {
			http.Redirect(w, r, targets[r.URL.Path], code)
			return
		}
		echo(w, r)
	})
	const secretBody = `"body":"${s}","secrets_in":["headers.x-key","body"]`
	for _, c := range []struct{ path, fields, received, failure string }{
		{"/same?301", `"method":"GET"`, "GET [] [***]", ""},
		{"/other?303", `"method":"GET"`, "GET [] []", ""},
		{"/other?308", secretBody, "", "was not followed"},
		{"/same?302", `"follow_redirects":false`, "", "responded with 302"},
		{"/same?302", `"expect_status":[302]`, "", ""},
		{"/same?302", `"expect_status":[204]`, "GET [] [***]", "expected [204]"},
	} {
		o := requestWith(t, "dummy-token", `{"url":"`+url+c.path+`","headers":{"x-key":"${s}"},`+c.fields+`,`+namesDummy+`}`)
		note, received, _ := strings.Cut(o.Output, "got ")
		if received != c.received || !strings.Contains(note, "redirect to") || !strings.Contains(o.Error, c.failure) || c.failure == "" && o.Error != "" {
			t.Errorf("%+v: output %q, error %q", c, o.Output, o.Error)
		}
	}
}

func TestSecretURLIsMasked(t *testing.T) {
	t.Parallel()
	url := serve(t, func(w http.ResponseWriter, r *http.Request) { http.Error(w, r.URL.Path, http.StatusNotFound) })
	for _, c := range [][2]string{{"${s}", url + "/dummy?a=1"}, {"${s}", url + "/dummy é"}, {url + "/${s}", "a b/dummy?c"}} {
		o := requestWith(t, c[1], `{"url":"`+c[0]+`",`+namesDummy+`}`)
		if !strings.Contains(o.Error, "404") || strings.Contains(o.Error+o.Output, "dummy") {
			t.Errorf("%q: output %q, error %q", c, o.Output, o.Error)
		}
	}
}

func TestAllowedVariablesAreMasked(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ secret, printed, want string }{
		{"{\r\n  dummy-one\r\n  dummy-two\r\n}", "{dummy-two}", "{***}"},
		{"dummy-one\none-more", "dummy-one-more", "***"},
		{"dummy/é", `dummy\/\u00e9 dummy%2f%c3%a9 64756d6d792fc3a9`, "*** *** ***"},
		{"dummy-pw", base64.StdEncoding.EncodeToString([]byte("bob:dummy-pw")), "Ym9iOm***"},
		{"postgres://app:dummy%21@db/app", "app dummy!", "app ***"},
		{"1", "1 file", "1 file"},
	} {
		secrets := dummy(c.secret)
		e := &Exec{Environ: secrets.Environ, Secrets: secrets}
		if o := outcomeOf(t, e.Run, script(`printf %s "$1"`, c.printed)); o.Output != c.want {
			t.Errorf("%+v: got %q", c, o.Output)
		}
	}
}

func TestAllowAcceptsSecretsInEnv(t *testing.T) {
	t.Parallel()
	path := t.TempDir() + "/job"
	writeProgram(t, path, "#!/bin/sh\ntest \"$PW\" = dummy\n", 0o700)
	e := &Exec{Allow: []string{path}, Secrets: dummy("dummy")}
	for env, ok := range map[string]bool{`"PW":"${s}"`: true, `"PW":"x${s}"`: false, `"PW":"${s}","A":"${t}"`: false, `"LD_PRELOAD":"${s}"`: false} {
		err := e.Run(t.Context(), aRun(`{"argv":["`+path+`"],"env":{`+env+`},`+namesDummy+`}`))
		if ok && err != nil || !ok && !isPermanent(t, err) {
			t.Errorf("%s: %v", env, err)
		}
	}
}

func TestAllowRunsCheckedPath(t *testing.T) {
	t.Parallel()
	inside, outside := t.TempDir(), t.TempDir()
	writeProgram(t, inside+"/job", "#!/bin/sh\necho inside\n", 0o700)
	writeProgram(t, outside+"/job", "#!/bin/sh\necho outside\n", 0o700)
	if os.Mkdir(outside+"/sub", 0o700) != nil || os.Symlink(outside+"/sub", inside+"/link") != nil {
		t.Fatal("cannot create the link")
	}
	e := &Exec{Allow: []string{inside + "/*"}}
	if o := outcomeOf(t, e.Run, `{"argv":["`+inside+`/link/../job"]}`); o.Output != "inside\n" {
		t.Errorf("output %q, error %q", o.Output, o.Error)
	}
}
