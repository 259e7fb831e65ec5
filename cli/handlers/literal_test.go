package handlers

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
)

func TestLiteralBody(t *testing.T) {
	t.Parallel()
	secrets, _ := allowed(t)
	received := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		received <- strings.Join([]string{r.Method, r.Header.Get("Key"), r.Header.Get("Content-Type"), string(body)}, "|")
	}))
	defer server.Close()
	h := &HTTP{Client: server.Client(), Secrets: secrets}
	for body, want := range map[string]string{
		`{"a": "${pw}"}`: `POST|hunter2|application/json|{"a": "${pw}"}`,
		`" ${pw} <&>\n"`: "POST|hunter2|| ${pw} <&>\n",
	} {
		o := outcomeOf(t, h.Run, `{"url":"`+server.URL+`","headers":{"Key":"${pw}"},"secrets":{"pw":"env:JOB_PW"},"literal_body":`+body+`}`)
		if o.Kind != core.Succeeded {
			t.Fatalf("%s: %s", o.Kind, o.Error)
		}
		if got := <-received; got != want {
			t.Errorf("the server received %q, want %q", got, want)
		}
	}
}

func TestLiteralStdin(t *testing.T) {
	t.Parallel()
	secrets, _ := allowed(t)
	o := outcomeOf(t, (&Exec{Secrets: secrets}).Run,
		`{"argv":["read line; echo $line $KEY"],"shell":true,"literal_stdin":"${pw}\n","env":{"KEY":"${pw}"},"secrets":{"pw":"env:JOB_PW"}}`)
	if o.Output != "${pw} ***\n" {
		t.Errorf("%s: %s, printed %q", o.Kind, o.Error, o.Output)
	}
}

func TestInvalidLiteralFields(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ handler, payload, want string }{
		{NameHTTP, `{"url":"http://localhost","body":"a","literal_body":"b"}`, "also has a body"},
		{NameExec, `{"argv":["cat"],"stdin":"a","literal_stdin":"b"}`, "also has stdin"},
		{NameExec, `{"argv":["cat"],"literal_stdin":"${pw}","secrets":{"pw":"env:A"}}`, "never used"},
	} {
		err := Check(&core.Job{Handler: c.handler, Payload: core.Bytes([]byte(c.payload))})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.payload, err, c.want)
		}
	}
}
