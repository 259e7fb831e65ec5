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
			{Name: "v"}, {Name: "n", Type: core.ParamInteger, Default: "7"}, {Name: "b", Type: core.ParamBoolean}, {Name: "none", Type: core.ParamInteger},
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
	const script = `printf '%s\n' "$#" "$1" "$BELFRY_PARAM_V" "$KEY" > out`
	for value, run := range acceptedRuns(t) {
		for _, argv := range [][]string{{script, "${params.v}"}, {"sh", "-c", script, "sh", "${params.v}"}} {
			run.Payload = core.JSON(ExecPayload{
				Argv: argv, Shell: argv[0] == script, Dir: dir, Env: map[string]string{"KEY": "${pw}"}, Secrets: map[string]string{"pw": "env:JOB_PW"},
			})
			if err := (&Exec{Secrets: secrets}).Run(t.Context(), run); err != nil {
				t.Fatalf("%q: %v", value, err)
			}
			if got, err := os.ReadFile(filepath.Join(dir, "out")); string(got) != "1\n"+value+"\n"+value+"\nhunter2\n" {
				t.Errorf("%q arrived as %q, %v", value, got, err)
			}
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
			Secrets: map[string]string{"pw": "env:JOB_PW"},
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
			`{"argv":["a"],"env":{"PATH":"VALUE"}}`, `{"argv":["a"],"stdin":"VALUE"}`, `{"argv":["a"],"stdin":"${s}","secrets":{"s":"env:VALUE"}}`,
			`{"argv":["a"],"env":{"A":"$VAR"}}`, `{"argv":["a","${ params.v }"]}`,
		},
		NameHTTP: {
			`{"url":"VALUE"}`, `{"url":"http://VALUE/?a=1"}`, `{"url":"http://a/VALUE"}`, `{"url":"http://a/?VALUE=1"}`, `{"url":"http://a/?q=x:VALUE"}`,
			`{"url":"http://a/#?q=VALUE"}`, `{"url":"http://a","method":"VALUE"}`, `{"url":"http://a","headers":{"Host":"VALUE"}}`,
			`{"url":"http://a","body":"VALUE"}`, `{"url":"http://a","body":{"VALUE" : 1}}`, `{"url":"http://a","body":["x VALUE"]}`,
			`{"url":"http://a","literal_body":["VALUE"]}`,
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

func TestCommandsThatCouldRunAValue(t *testing.T) {
	t.Parallel()
	for line, safe := range map[string]bool{
		"/opt/send -c VALUE": true, "python3.12 a.py VALUE": true, "python3 -m a VALUE": true, "sh a.sh VALUE": true, "env /opt/send -s VALUE": true,
		"sudo -u app -- /opt/send VALUE": true, "docker exec -e VAR app send": true, "bash -euo pipefail -c true sh VALUE": true,
		"python3 -u a.py VALUE": true, "bash -e a.sh VALUE": true, "timeout 5 send VALUE": true, "flock -n -- /lock send VALUE": true,
		"env A=1 send VALUE": true, "sudo -u app send VALUE": true, "uv run a.py VALUE": true,

		"VALUE a": false, "sh VALUE": false, "/bin/bash -ec VALUE": false, "bash -o pipefail -c VALUE": false, "sh -c $1 sh VALUE": false, "sh": false,
		"python3 -c VALUE": false, "python3 -m VALUE": false, "env VALUE": false, "env A=1 VALUE": false, "sudo -u app VALUE": false,
		"sudo -i -- /opt/send VALUE": false, "sudo /bin/sh -c VALUE": false, "sudo ssh host -- /opt/send VALUE": false, "timeout 5 sh -c $VAR": false,
		"timeout 5 VALUE": false, "ssh host send VALUE": false, "curl VALUE": false, "CMD.EXE /c %VAR%": false, "a.bat VALUE": false,
		"uv run VALUE": false, "poetry run python -c VALUE": false, "sudo -n ssh host VALUE": false, "sh -s a": false, "su app -c $VAR": false,
		"echo $VAR": false, "flock /lock -c VALUE": false,
	} {
		err := checkWithParam(NameExec, string(core.JSON(ExecPayload{Argv: strings.Fields(line)}).Bytes()))
		if (err == nil) != safe {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

func TestScriptsThatCouldRunAValue(t *testing.T) {
	t.Parallel()
	for script, safe := range map[string]bool{
		`send "--v=$VAR" "$1" $HOME | tee log`: true, `x=$VAR; [ -n "$x" ] && exec /opt/send "$x"`: true, `i=$((i+1)); case $VAR in a) a;; esac`: true,
		`cd /opt && exec ./send "$1" ${VAR:+--one}`: true, `[ "$VAR" -gt 1 ] && echo "$VAR" | python3 a.py | sed s/a/b/`: true, "cat <<E\n$VAR\nE": true,

		`VALUE`: false, `echo 'VALUE'`: false, `"$VAR"`: false, `"/opt/$1"`: false, `send $VAR`: false, `eval "send $VAR"`: false, `sh -c "send $VAR"`: false,
		`f() { "$y"; }; x=$VAR; y=$x; f`: false, `for x in "$@"; do "$x"; done`: false, `echo "$VAR" | sh`: false, `echo "$(send $VAR)"`: false,
		`PATH=$VAR send`: false, `echo "$((VAR+1))"`: false, `. "$VAR"`: false, `echo "`: false,
		"python3 <<E\n$VAR\nE": false, "sudo -u db psql <<E\n$VAR\nE": false, `echo "$VAR" | cat | xargs send`: false, `[[ "$VAR" -gt 1 ]]`: false,
		`declare -i n; n=$VAR`: false, `echo "${a[VAR]}"`: false, `echo "$VAR" | while read a; do "$a"; done`: false, `sh -c "$(printenv VAR)"`: false,
		`rm "/data/$BELFRY_PARAM_v"`: false, `echo '$VAR'`: false,

		`PY=python3; "$PY" a.py "$VAR"`: true, `send ${VAR:+--to "$VAR"}`: true, `java -Xmx1g -jar a.jar "$VAR"`: true,
		`f() { tee log; }; echo "$VAR" | f`: true, `a=a; ` + strings.Repeat(`a=$a$a; `, 100) + `$a "$VAR"`: true,

		`PY=python3; "$PY" -c "print($VAR)"`: false, `DB="sqlite3 a.db"; $DB "select $VAR"`: false, `"${S:-sh}" -c "$VAR"`: false,
		`sql() { psql; }; echo "$VAR" | sql`: false, `export c="$VAR"; sh -c '$c'`: false, `printf -v c %s "$VAR"; sh -c "$c"`: false,
		`send ${VAR:+--to $VAR}`: false, `f() { $DB "$VAR"; }; DB=psql; f`: false,
		`X=1; python3 ${X:+-c} "$VAR"`: false, `X=a-c; python3 "${X#a}" "$VAR"`: false, `X=a-c; python3 "${X:1}" "$VAR"`: false,
		`X=a; python3 "${X/a/-c}" "$VAR"`: false, `X=Y; Y=-c; python3 "${!X}" "$VAR"`: false, `S=sh; "${S:?}" -c "$VAR"`: false,
		`S=/bin/sh; "${S##*/}" -c "$VAR"`: false, `X=a.py; python3 "${X:-b.py}" "$VAR"`: true,
		`X=1; Y=${X:+-c}; python3 "$Y" "$VAR"`: false, `X=1; bash ${X:+-c} "$VAR"`: false, `bash $OPTIONS "$VAR"`: false,
		`python3 "${SCRIPT:-a.py}" "$VAR"`: true, `bash "$HOME/a.sh" "$VAR"`: true, `bash "$SCRIPT"`: true,
		`bash "$(options)" "$VAR"`: false, `X=-c; a || X=""; bash $X "$VAR"`: false, `bash "" "$VAR"`: true,
		`"$SHELL" -lc "$VAR"`: false, `DB=/bin/psql; echo "$VAR" | "${DB##*/}"`: false, `X=sh; python3 ${X:+-c} "$VAR"`: false,

		strings.Repeat("a", 8192): true, strings.Repeat("a", 8193): false,
		`sh -c 'sh -c a'`: true, `sh -c 'sh -c "sh -c a"'`: false,
	} {
		err := checkWithParam(NameExec, string(core.JSON(ExecPayload{Argv: []string{script}, Shell: true}).Bytes()))
		if (err == nil) != safe {
			t.Errorf("%s: got %v", script, err)
		}
	}
}

func TestPodRejectsAnUnsafeDefinition(t *testing.T) {
	t.Parallel()
	run := core.Run{
		Payload:        core.JSON(ExecPayload{Argv: []string{"sh", "-c", "${params.v}"}}),
		DeclaredParams: []core.Param{{Name: "v"}},
		Params:         core.NewParamValues(map[string]string{"v": "true"}),
	}
	if err := (&Exec{}).Run(t.Context(), run); !errors.Is(err, core.ErrInvalid) {
		t.Errorf("got %v", err)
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
