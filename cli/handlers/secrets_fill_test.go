package handlers

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
)

const namesPassword = `"secrets":{"pw":"env:JOB_PW"}`

func TestRequestHasSecretsOnlyInListedFields(t *testing.T) {
	t.Parallel()
	secrets, _ := allowed(t)
	received := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		received <- strings.Join([]string{r.URL.Path, r.Header.Get("Key"), r.Header.Get("Subject"), string(body)}, "|")
	}))
	defer server.Close()
	h := &HTTP{Client: server.Client(), Secrets: secrets}
	const object = `{"a": {"b": "${pw}", "c": ["${pw}"]}, "a.b": "${pw}", "n": 1.0}`
	for _, c := range []struct{ list, body, want string }{
		{`"headers.Key"`, object, `/${pw}|hunter2|${pw}|` + object},
		{`"headers.Key"`, `" ${pw} <&>\n"`, "/${pw}|hunter2|${pw}| ${pw} <&>\n"},
		{`"url","body"`, `"k=${pw}"`, "/hunter2|${pw}|${pw}|k=hunter2"},
		{`"body"`, `{"${pw}":["${pw}"]}`, `/${pw}|${pw}|${pw}|{"hunter2":["hunter2"]}`},
		{`"body.a.b"`, object, `/${pw}|${pw}|${pw}|` + strings.Replace(object, "${pw}", "hunter2", 1)},
		{`"body.a"`, object, `/${pw}|${pw}|${pw}|` + strings.Replace(object, "${pw}", "hunter2", 2)},
	} {
		payload := `{"url":"` + server.URL + `/${pw}","headers":{"Key":"${pw}","Subject":"${pw}"},"body":` + c.body + `,"secrets_in":[` + c.list + `],` + namesPassword + `}`
		if err := h.Run(t.Context(), aRun(payload)); err != nil {
			t.Fatalf("%s: %v", c.list, err)
		}
		if got := <-received; got != c.want {
			t.Errorf("%s: the server received %q, want %q", c.list, got, c.want)
		}
	}
}

func TestProgramHasSecretsOnlyInListedFields(t *testing.T) {
	t.Parallel()
	secrets, _ := allowed(t)
	const payload = `{"argv":["read line; echo $line $KEY $SUBJECT"],"shell":true,"stdin":"${pw}\n","env":{"KEY":"k${pw}","SUBJECT":"${pw}"},` + namesPassword
	for list, want := range map[string]string{`"env.KEY"`: "${pw} k*** ${pw}\n", `"stdin"`: "*** k${pw} ${pw}\n"} {
		if o := outcomeOf(t, (&Exec{Secrets: secrets}).Run, payload+`,"secrets_in":[`+list+`]}`); o.Output != want {
			t.Errorf("%s: printed %q, want %q; %s", list, o.Output, want, o.Error)
		}
	}
}

func TestUnclearUseOfASecretIsRejected(t *testing.T) {
	t.Parallel()
	secrets, _ := allowed(t)
	run := map[string]core.Handler{NameExec: (&Exec{Secrets: secrets}).Run, NameHTTP: (&HTTP{Secrets: secrets}).Run}
	for _, c := range []struct{ handler, fields, want string }{
		{NameHTTP, `"headers":{"A":"${pw}"},"body":{"a":"${pw}"}`, "${pw} appears in body and headers.A"},
		{NameHTTP, `"headers":{"A":"${pw}","Subject":"${pw}"}`, "secrets_in"},
		{NameHTTP, `"headers":{"A":"${pw}"},"literal_body":"a"`, "rename it to body"},
		{NameHTTP, `"headers":{"A":"${pw}"},"secrets_in":["header.A"]`, `"header.A" is not a field that refers to a secret`},
		{NameExec, `"argv":["cat"],"stdin":"${pw}"`, "${pw} appears in stdin"},
		{NameExec, `"argv":["true"],"env":{"KEY":"${pw}","SUBJECT":"${pw}"}`, "secrets_in"},
		{NameExec, `"argv":["cat"],"stdin":"${pw}","secrets_in":[]`, "never used"},
	} {
		payload := "{" + c.fields + "," + namesPassword + "}"
		for _, err := range []error{Check(&core.Job{Handler: c.handler, Payload: core.Bytes([]byte(payload))}), run[c.handler](t.Context(), aRun(payload))} {
			if !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: got %v, want %q", payload, err, c.want)
			}
		}
	}
}
