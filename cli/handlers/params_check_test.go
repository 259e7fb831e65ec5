package handlers

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
)

// The scripts of these tests use $TEXT, $WORD, $LIST, $INT and $CHOICE for the variables of these parameters.
func paramsOfEachClass() []core.Param {
	return []core.Param{
		{Name: "text"},
		{Name: "word", Pattern: "[A-Za-z0-9_-]+"},
		{Name: "list", Pattern: "C-[0-9]+( C-[0-9]+)*"},
		{Name: "int", Type: core.ParamInteger},
		{Name: "choice", Type: core.ParamChoice, Choices: []string{"eu", "us"}},
	}
}

func scriptPayload(script string) ExecPayload {
	var pairs []string
	for _, p := range paramsOfEachClass() {
		pairs = append(pairs, strings.ToUpper(p.Name), variableOf(p.Name))
	}
	return ExecPayload{Argv: []string{"bash", "-c", strings.NewReplacer(pairs...).Replace(script)}}
}

func checkWithClasses(payload ExecPayload, params []core.Param) error {
	return Check(&core.Job{Handler: NameExec, Payload: core.JSON(payload), Params: params})
}

// checkLine checks a command without a shell, in which $TEXT and so on stand for references.
func checkLine(line string) error {
	argv := strings.Fields(line)
	for i, arg := range argv {
		if name, ok := strings.CutPrefix(arg, "$"); ok {
			argv[i] = "${params." + strings.ToLower(name) + "}"
		}
	}
	return checkWithClasses(ExecPayload{Argv: argv}, paramsOfEachClass())
}

func TestNoLauncherHidesAnEvaluator(t *testing.T) {
	t.Parallel()
	prefixes := []string{
		"flock /l", "flock -n /l", "flock -xn /l", "flock --nonbl /l", "flock -n 9", "flock -w 5 /l", "flock -n -E 0 /l", "timeout --foreground 60", "timeout -v 60",
		"timeout -k 5 60", "sudo -n", "sudo -u app", "sudo -iu app", "nice -n 5", "ionice -c 3 --", "chroot --skip-chdir /r", "chrt -f 1", "taskset -c 0",
		"uv -q run --", "env -i A=1", "runuser -u app --", "nohup unlisted", "chronic", "chronic -e", "sshpass -e", "sshpass -f pw",
	}
	commands := []string{
		"ssh host send $TEXT", "/tmp/tools/ssh host send $TEXT", "ssh -t host $TEXT", "sh -c $TEXT", "bash -o pipefail -c $TEXT", "psql app -c $TEXT",
		"docker exec app send $TEXT",
	}
	for _, outer := range prefixes {
		for _, inner := range append(prefixes, "") {
			for _, command := range commands {
				if line := outer + " " + inner + " " + command; checkLine(line) == nil {
					t.Errorf("accepted %s", line)
				}
			}
		}
	}
}

func TestCommandsWithEachClass(t *testing.T) {
	t.Parallel()
	for line, safe := range map[string]bool{
		"ionice -c 3 -- /opt/job $TEXT": true, "ionice -c3 /opt/job $TEXT": true, "flock -n /l /opt/job $TEXT": true, "timeout --foreground 60 job $TEXT": true,
		"flock -n /l /opt/job run $TEXT": true, "flock -n /l python3 a.py $TEXT": true, "flock -n /l java -cp a.jar Main $TEXT": true,
		"flock -n /l bash a.sh $TEXT": true, "flock -n /l timeout 60 sudo -n /opt/job $TEXT": true, "flock -w 5 /run/lock/rsync /opt/job $TEXT": true,
		"gosu mysql job $TEXT": true, "env SHELL=/bin/sh job $TEXT": true, "timeout 60 /opt/backup mysql $TEXT": true, "nice du . $TEXT": true,
		"flock -n /l /opt/backup db mysql $TEXT": true, "uv run manage.py make $TEXT": true, "runuser -u app -- job -c $TEXT": true,
		"flock -n /l /opt/backup mysql $TEXT": true, "flock -n /l uv run --frozen a.py $TEXT": true,
		"flock -n /l uv run --frozen python -m a $TEXT": true,
		"sudo -ubilling job run $TEXT":                  true, "flock -n /l sh -c true sh": true, "flock -n /l bash -c true bash $TEXT": true,

		"sudo -iu app /opt/job $TEXT": false, "sudo --login -u app /opt/job $TEXT": false, "env -Ssh -- job $TEXT": false, "runuser app -c $TEXT": false,
		"flock -w 5 /l $TEXT": false, "flock -n /l $TEXT": false, "flock -n /l timeout 60 $TEXT": false, "flock -n /l timeout 60 python3 -c $TEXT": false,
		"flock -n /l timeout 60 sudo -u app $TEXT": false, "timeout 60 /opt/retry ssh host send $TEXT": false, "command -p eval echo $TEXT": false,
		"timeout --foreground 60 flock -w 5 /l $TEXT": false, strings.Repeat("nice ", 11) + "job": false,

		"flock -n /l ssh host send $INT": true, "flock -n /l ssh host send $WORD": true, "flock -n /l ssh -t host send $LIST": true,
		"ssh -i key host sudo -u app send $WORD": true, "ssh $CHOICE send $WORD": true, "flock -n /l ssh host $CHOICE": true,
		"sudo -iu app /opt/job $WORD": true, "flock -n /l docker run app send $WORD": true, "flock -n /l timeout 60 rsync -a src $WORD": true,
		"find /data -mtime $INT": true, "timeout 60 backup mysql $WORD": true,

		"chronic job $TEXT": true, "chronic -e job $TEXT": true, "cronic rsync -a src $WORD": true, "sshpass -e ssh host send $WORD": true,
		"sshpass -f pw ssh $WORD send": true, "sshpass -f pw scp a $WORD": true, "chronic python3 -u a.py $TEXT": true,
		"chronic java -cp a.jar Main $TEXT": true, "chronic nice -n19 /opt/job $TEXT": true,
		"chronic $WORD": false, "nice chronic python3 -c $TEXT": false, "timeout 60 chronic flock /l -c $TEXT": false,

		// A restricted value can still name a program or a host.
		"$WORD a": false, "$CHOICE a": false, "sh -c $WORD": false, "sudo -u app $WORD": false, "python3 -m $WORD": false, "ssh $WORD send": false,
		"ssh host $WORD": false, "flock -n /l ssh host $WORD": false, "flock -n /l ssh -i key host $WORD": false, "ssh host cd /opt; $WORD": false,
		"ssh host sudo $WORD": false, "ssh host sh -c $WORD": false, "flock -n /l timeout 60 $WORD": false, "docker exec app $WORD": false,
		"flock -n /l curl $WORD": false,
	} {
		if err := checkLine(line); (err == nil) != safe {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

func TestScriptErrorsNameTheLineAndVariable(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		`x=$TEXT; send $WORD $x`:                          "$x has no quotes, so a parameter's value could become several arguments; put it in double quotes, or restrict",
		`send $LIST`:                                      "$BELFRY_PARAM_LIST has no quotes",
		`send $(basename "$TEXT")`:                        "the substitution with $BELFRY_PARAM_TEXT has no quotes",
		`for f in $TEXT; do sort "$f"; done`:              "$BELFRY_PARAM_TEXT has no quotes",
		`all=(a $TEXT)`:                                   "$BELFRY_PARAM_TEXT has no quotes",
		`f() { for w in $1; do :; done; }; f "$TEXT"`:     "$1 has no quotes",
		`read -r x <<<"$TEXT"; for w in $x; do :; done`:   "$x has no quotes",
		`name="URL_$TEXT"; echo "${!name}"`:               "the parameter in $name names a variable",
		`echo "${!WORD}"`:                                 "the parameter in $BELFRY_PARAM_WORD names a variable",
		`name="$WORD"; echo "${!name}"`:                   "the parameter in $name names a variable",
		`printf -v "$TEXT" a`:                             "the parameter in $BELFRY_PARAM_TEXT names a variable",
		`read -r "$TEXT"`:                                 "the parameter in $BELFRY_PARAM_TEXT names a variable",
		`[ -v "$TEXT" ]`:                                  "the parameter in $BELFRY_PARAM_TEXT names a variable",
		`echo "${TEXT@P}"`:                                "the parameter in $BELFRY_PARAM_TEXT is expanded as a prompt",
		`: "${who:=$TEXT}"; sh -c "echo $who"`:            "sh could take the parameter in $who for code",
		`f() { echo "echo $TEXT"; }; sh -c "$(f)"`:        "sh could take the parameter in $(f) for code",
		`f() { echo "$TEXT"; }; g() { f; }; g | xargs rm`: "the parameter in $(g) is the input of a program",
		`set -- "$TEXT"; for x; do "$x"; done`:            "a parameter would choose the program through $x",
		`echo "$TEXT" | flock -n /l psql app`:             "the parameter in $BELFRY_PARAM_TEXT is the input of a program",
		`flock -n /l timeout 60 sh -c "echo $TEXT"`:       "sh could take the parameter in $BELFRY_PARAM_TEXT for code",
		`echo "$((WORD + 1))"`:                            "arithmetic evaluates the parameter in $BELFRY_PARAM_WORD",
		`f() { local -r c="$WORD"; }`:                     "local with an option or a computed name could evaluate the parameter in $c; write NAME=",
		`echo "${url[$WORD]}"`:                            "arithmetic evaluates the parameter in $BELFRY_PARAM_WORD, which can run commands; give the parameter the type integer or choice",
		`PATH=$WORD send`:                                 "PATH, which can load code, gets the parameter in $BELFRY_PARAM_WORD",
		`: "${p:=$WORD}"; "$p"`:                           "a parameter would choose the program through $p",
		`$WORD a`:                                         "a parameter would choose the program through $BELFRY_PARAM_WORD",
		`sh -c "cd /opt && './$WORD'"`:                    "in line 1 of the inner script, a parameter would choose the program through $BELFRY_PARAM_WORD",
	} {
		err := checkWithClasses(scriptPayload("set -e\n"+script), paramsOfEachClass())
		if !strings.Contains(fmt.Sprint(err), "in line 2 of the script, "+want) {
			t.Errorf("%s: got %v", script, err)
		}
	}
}

func TestSuggestedPatternsWork(t *testing.T) {
	t.Parallel()
	for script, values := range map[string]map[string]bool{
		`send $TEXT`: {"web-1.eu": true, "a b": false},
		`for host in ${TEXT//,/ }; do send "$host"; done`: {"web-1": true, "web-1 web-2": true, "web-1, web-2,db": true, "a -o": false, "a,-o": false, "a *": false},
	} {
		err := checkWithClasses(scriptPayload(script), []core.Param{{Name: "text"}})
		suggestion := regexp.MustCompile(`a pattern such as "(.*)"`).FindStringSubmatch(fmt.Sprint(err)) // YAML needs the quotes
		if suggestion == nil {
			t.Fatalf("%s: got %v", script, err)
		}
		pattern := suggestion[1]
		if err := checkWithClasses(scriptPayload(script), []core.Param{{Name: "text", Pattern: pattern}}); err != nil {
			t.Errorf("%s with %s: %v", script, pattern, err)
		}
		for value, want := range values {
			if got := regexp.MustCompile("^(?:" + pattern + ")$").MatchString(value); got != want {
				t.Errorf("%s matches %q: got %v", pattern, value, got)
			}
		}
	}
}

func TestRestrictedParametersNeedNoQuotes(t *testing.T) {
	t.Parallel()
	payload := scriptPayload(`f() { echo $1; }; f $WORD; echo $INT | while read n; do echo $n $(basename $WORD); done`)
	params := paramsOfEachClass()
	if err := checkWithClasses(payload, []core.Param{params[1], params[3]}); err != nil {
		t.Error(err)
	}
	if err := checkWithClasses(payload, params); !strings.Contains(fmt.Sprint(err), "$1 has no quotes") {
		t.Errorf("with an unrestricted parameter: got %v", err)
	}
}

// TestSafeScriptsKeepValuesAsData runs the scripts with a text that would create a file as a command or an option.
func TestSafeScriptsKeepValuesAsData(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip(err)
	}
	values := core.NewParamValues(map[string]string{
		"text": "a[$(touch ran)]; touch ran; --output=ran", "word": "touch", "list": "C-1 C-2", "int": "2", "choice": "eu",
	})
	for _, script := range []string{
		`name="${WORD}_URL"; echo "${!name}"`,
		`name="${WORD}_URL"; echo "${!name}"`,
		`URL_eu=a; name="URL_$CHOICE"; echo "${!name}"; name="URL_$WORD"; echo "${!name}" "${!CHOICE}"`,
		`a=("$TEXT"); echo "${!a[@]}"`,
		`: "${who:=$TEXT}"; echo "$who"`,
		`: "${who:=$WORD}"; sh -c "echo $who ran"`,
		`: "${dir:=$WORD}"; find "./$dir" || true`,
		`echo a | read -rp "$TEXT" answer`,
		`line() { echo "echo $WORD ran"; }; sh -c "$(line)"`,
		`line() { echo "$TEXT"; }; echo "$(line)" | sort`,
		`dir() { echo "$TEXT" >&2; echo .; }; find $(dir) -name a`,
		`get() { local key=$1; echo "$key"; }; echo "$TEXT"; find "$(get .)" -name a`,
		`for id in $LIST $WORD $(seq "$INT"); do sort "$id" || true; done`,
		`for f in "$TEXT" "$TEXT"/*; do sort "$f" || true; done`,
		`for n in $(expr length "$TEXT"); do echo "$n"; done`,
		`echo a b | while read -r line; do for w in $line; do echo "$w" "$TEXT"; done; done`,
		`each() { for w in $1; do echo "$w"; done; }; each "a b"; echo "$TEXT"`,
		`echo $WORD $CHOICE $((INT * 2)) "$TEXT"`,
		`timeout --foreground 60 nice sh -c "echo $WORD ran"`,
		`timeout --foreground 60 sh -c 'echo "$TEXT"'`,
	} {
		payload := scriptPayload(script)
		payload.Dir = t.TempDir()
		run := core.Run{Payload: core.JSON(payload), DeclaredParams: paramsOfEachClass(), Params: values}
		if err := (&Exec{Environ: os.Environ()}).Run(t.Context(), run); err != nil {
			t.Errorf("%s: %v", script, err)
		}
		if created, _ := filepath.Glob(filepath.Join(payload.Dir, "*")); len(created) > 0 {
			t.Errorf("%s has created %s", script, created)
		}
	}
}
