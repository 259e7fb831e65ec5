package handlers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/belfry-io/belfry/belfrytest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

func awkwardPieces() []string {
	return []string{
		`"`, `'`, "`id`", `\`, "\n", "\r\n", "\x00", "\xff", "-", "--help", "$(id)", "${pw}", "$", "{pw}", "${params.n}", `\u0024`,
		"<img src=x>", "&n=1", "#", "%0a", "+", " ", ";", "*", "//other/", "@", "é😀", `","n":"`,
	}
}

// acceptedRuns requests runs with random values, and returns what a handler receives for each accepted value.
func acceptedRuns(t *testing.T) map[string]core.Run {
	t.Helper()
	pieces, values, r := awkwardPieces(), awkwardPieces(), rand.New(rand.NewPCG(1, 2))
	for range 120 {
		var value strings.Builder
		for range 2 + r.IntN(4) {
			value.WriteString(pieces[r.IntN(len(pieces))])
		}
		values = append(values, value.String())
	}

	received, runs := make(chan core.Run, len(values)), map[string]core.Run{}
	register := func(s *core.Scheduler) {
		s.Handle("job", func(_ context.Context, run core.Run) error { received <- run; return nil })
	}
	belfrytest.Run(t, register, func(t *testing.T, c *belfrytest.Cluster) {
		c.Put(core.Job{ID: "job", Schedule: core.Manual(), Params: []core.Param{
			{Name: "v", Pattern: ".*"}, {Name: "n", Type: jobtype.ParamInteger, Default: "7"}, {Name: "b", Type: jobtype.ParamBoolean}, {Name: "none", Type: jobtype.ParamInteger},
		}})
		for _, value := range values {
			_, err := c.Scheduler.RunWithParams(t.Context(), "job", map[string]string{"v": value})
			invalid := strings.HasPrefix(value, "-") || strings.ContainsAny(value, "\n\x00") || !utf8.ValidString(value)
			if errors.Is(err, core.ErrInvalid) != invalid {
				t.Fatalf("%q: got the error %v", value, err)
			}
			if err == nil {
				c.Advance(time.Second)
				run := <-received
				runs[value] = core.Run{Params: run.Params, DeclaredParams: run.DeclaredParams}
			}
		}
	})
	return runs
}

func TestValuesReachAProgramUnchanged(t *testing.T) {
	t.Parallel()
	secrets, _ := allowed(t)
	dir := t.TempDir()
	program := filepath.Join(dir, "show")
	writeProgram(t, program, "#!/bin/sh\n"+`printf '%s\n' "$#" "$1" "$BELFRY_PARAM_V" "$KEY" > out`, 0o700)
	for value, run := range acceptedRuns(t) {
		run.Payload = core.JSON(ExecPayload{
			Argv: []string{program, "${params.v}"}, Dir: dir, Env: map[string]string{"KEY": "${pw}"}, Secrets: map[string]string{"pw": "env:JOB_PW"},
		})
		if err := (&Exec{Secrets: secrets}).Run(t.Context(), run); err != nil {
			t.Fatalf("%q: %v", value, err)
		}
		if got, err := os.ReadFile(filepath.Join(dir, "out")); string(got) != "1\n"+value+"\n"+value+"\nhunter2\n" {
			t.Errorf("%q arrived as %q, %v", value, got, err)
		}
	}
}

func TestValuesReachAServerUnchanged(t *testing.T) {
	t.Parallel()
	secrets, _ := allowed(t)
	received := make(chan []any, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var body any
		err := json.NewDecoder(r.Body).Decode(&body)
		received <- []any{r.URL.Path, r.URL.Query(), body, err}
	}))
	defer server.Close()
	for value, run := range acceptedRuns(t) {
		run.Payload = core.JSON(HTTPPayload{
			URL:     server.URL + "/send?v=${params.v}&key=${pw}",
			Body:    json.RawMessage(`{"v": "${params.v}", "rest": ["${params.n}", "${params.b}", "${params.none}", "\"${pw}"]}`),
			Secrets: map[string]string{"pw": "env:JOB_PW"}, SecretsIn: []string{"url", "body"},
		})
		if err := (&HTTP{Client: server.Client(), Secrets: secrets}).Run(t.Context(), run); err != nil {
			t.Fatalf("%q: %v", value, err)
		}
		want := []any{"/send", url.Values{"v": {value}, "key": {"hunter2"}}, map[string]any{"v": value, "rest": []any{7.0, false, nil, `"hunter2`}}, nil}
		if got := <-received; !reflect.DeepEqual(got, want) {
			t.Errorf("%q arrived as %q", value, got)
		}
	}
}

// checkWithParam checks a payload in which VALUE stands for a reference, and VAR for its variable.
func checkWithParam(handler, payload string) error {
	payload = strings.NewReplacer("VALUE", "${params.v}", "VAR", "BELFRY_PARAM_V").Replace(payload)
	return Check(&core.Job{Handler: handler, Payload: core.Bytes([]byte(payload)), Params: []core.Param{{Name: "v"}}})
}

func TestMisplacedReferences(t *testing.T) {
	t.Parallel()
	for handler, payloads := range map[string][]string{
		NameExec: {
			`{"argv":["a","--v=VALUE"]}`, `{"argv":["a","${params.other}"]}`, `{"argv":["a","${param.v}"]}`, `{"argv":["a"],"dir":"VALUE"}`,
			`{"argv":["a"],"env":{"PATH":"VALUE"}}`, `{"argv":["a"],"stdin":"VALUE"}`, `{"argv":["a"],"env":{"A":"${s}"},"secrets":{"s":"env:VALUE"}}`,
			`{"argv":["a"],"env":{"A":"$VAR"}}`, `{"argv":["a","${ params.v }"]}`,
		},
		NameHTTP: {
			`{"url":"VALUE"}`, `{"url":"http://VALUE/?a=1"}`, `{"url":"http://a/VALUE"}`, `{"url":"http://a/?VALUE=1"}`, `{"url":"http://a/?q=x:VALUE"}`,
			`{"url":"http://a/#?q=VALUE"}`, `{"url":"http://a","method":"VALUE"}`, `{"url":"http://a","headers":{"Host":"VALUE"}}`,
			`{"url":"http://a","body":"VALUE"}`, `{"url":"http://a","body":{"VALUE" : 1}}`, `{"url":"http://a","body":["x VALUE"]}`,
		},
		NameLog: {`{"message":"VALUE"}`},
	} {
		for _, payload := range payloads {
			if err := checkWithParam(handler, payload); !strings.Contains(fmt.Sprint(err), "parameter") {
				t.Errorf("%s: got %v", payload, err)
			}
		}
	}
}

func TestReferenceIsTextWithoutParameters(t *testing.T) {
	t.Parallel()
	if o := outcomeOf(t, (&Exec{}).Run, `{"argv":["echo","${params.v}"]}`); o.Output != "${params.v}\n" {
		t.Errorf("%s: %s, printed %q", o.Kind, o.Error, o.Output)
	}
}

// FuzzBoundRequest checks that no template lets a value change more than the query and the JSON values.
func FuzzBoundRequest(f *testing.F) {
	for _, piece := range awkwardPieces() {
		f.Add("http://a/b?v=${params.v}#c", `{"a\"":["${params.v}"]}`, piece)
	}
	f.Fuzz(func(t *testing.T, address, body, value string) {
		p := HTTPPayload{URL: address, Body: json.RawMessage(body)}
		run := core.Run{DeclaredParams: []core.Param{{Name: "v"}}, Params: core.NewParamValues(map[string]string{"v": value})}
		if !json.Valid(p.Body) || p.bind(&run) != nil {
			return
		}
		target, _, _ := strings.Cut(address, "?")
		bound, _, _ := strings.Cut(p.URL, "?")
		if bound != target || !json.Valid(p.Body) || strings.Count(p.URL+" "+string(p.Body), "${pw}") > strings.Count(address+" "+body, "${pw}") {
			t.Errorf("got %q with %s", p.URL, p.Body)
		}
	})
}
