package handlers

import (
	"errors"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

// checkCommand checks a command in which TEXT, NAME and INT stand for references to an unrestricted
// parameter, one with only a name, and an integer. Arguments are separated by spaces, or else by "|".
func checkCommand(line string) error {
	line, shell := strings.CutPrefix(line, "shell:")
	line = strings.NewReplacer(
		"$TEXT", "$BELFRY_PARAM_TEXT", "$NAME", "$BELFRY_PARAM_NAME", "TEXT", "${params.text}", "NAME", "${params.name}", "INT", "${params.int}",
	).Replace(line)
	argv := strings.Fields(line)
	if shell || strings.Contains(line, "|") {
		argv = strings.Split(line, "|")
	}
	return Check(&core.Job{
		Handler: NameExec, Payload: core.JSON(ExecPayload{Argv: argv, Shell: shell}),
		Params: []core.Param{{Name: "text", Pattern: ".+"}, {Name: "name"}, {Name: "int", Type: jobtype.ParamInteger}},
	})
}

func TestCommandsThatCouldRunAValue(t *testing.T) {
	t.Parallel()
	for want, lines := range map[string][]string{
		"": {
			"/opt/send -c TEXT", "sudo -u app send TEXT", "send TEXT sh", "/opt/a.sh TEXT", "python3 a.py", "curl NAME", "a.bat NAME",
			"python3.12 a.py NAME", "ssh -p INT host send NAME", "sh|-c|send $NAME $1|sh|NAME", "shell:send $NAME $1|NAME", "./drain node NAME",
			"sh a.sh NAME", "bash --login -x a.sh -c NAME", "bash -euo pipefail a.sh NAME", "bash|-euo|pipefail|-c|send $1|bash|NAME",
			"python3 -u a.py --customer NAME", "python3 -m a NAME", "python3 -B -- a.py NAME", "node --max-old-space-size=64 a.js NAME",
			"ssh db resend NAME", "ssh -i key -T db resend -c NAME", "ssh db sh a.sh NAME", "cmd /c send NAME", "pwsh -File a.ps1 -Name NAME",
			"sudo -u app NAME", "timeout 60 NAME",
		},
		"accepts white space or shell syntax": {
			"sh a.sh TEXT", "/usr/bin/python3.12 a.py TEXT", "ssh host send TEXT", "sudo -n flock /lock unlisted ssh host send TEXT", "a.bat TEXT",
			`C:\Windows\CMD.EXE /c send TEXT`, `shell:send "$1"|TEXT`, `shell:eval "$TEXT"`, "timeout|5|bash|-c|send $TEXT",
		},
		"would choose the program": {
			"NAME a", "INT a", "shell:NAME", "sh -c NAME", "sh NAME", "sudo /bin/bash -e -c TEXT", "python3 -m NAME", "ssh NAME uptime",
			"bash -euo pipefail -c NAME", "bash -oe pipefail NAME", "bash +O extglob NAME", "bash --login -c NAME", "bash --rcfile a.sh -c NAME",
			"sh -c -- NAME", "sudo sh NAME", "sudo -u node bash -c NAME", "cmd /c NAME", "CMD.EXE /d /v:on /C NAME", "powershell /Command NAME",
			"pwsh -ExecutionPolicy Bypass -File NAME", "python3 -W ignore NAME", "node -r ./a.js NAME", "perl -e a -e NAME", "awk -v a=b NAME",
			"ssh -i key NAME uptime", "ssh db NAME", "ssh -p INT db NAME", "ssh db -l app NAME", "ssh -t db -- NAME", "ssh db sh -c NAME",
			"timeout 5 ssh NAME uptime", "timeout 5 ssh db NAME",
		},
		"is not expanded here":          {"echo $NAME", "su app -c $TEXT"},
		"no parameter has the variable": {"shell:rm /data/$BELFRY_PARAM_name"},
		"misplaced":                     {"shell:echo NAME"},
	} {
		for _, line := range lines {
			if err := checkCommand(line); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", line, err, want)
			}
		}
	}
}

// TestPodChecksTheValuesOfARun covers jobs that were stored without Check.
func TestPodChecksTheValuesOfARun(t *testing.T) {
	t.Parallel()
	script := []string{"sh", "-c", `: "$1"`, "sh", "${params.v}"}
	for _, c := range []struct {
		argv           []string
		pattern, value string
		runs           bool
	}{
		{script, ".+", "the default", true},
		{script, ".+", "C-1", true},
		{script, ".+", "a; b", false},
		{[]string{"true"}, ".+", "a; b", true},
		{[]string{"true"}, "", "a; b", false},
		{[]string{"true"}, "", "the default", true},
		{[]string{"sh", "-c", "${params.v}"}, "", "true", false},
	} {
		err := (&Exec{}).Run(t.Context(), core.Run{
			Payload:        core.JSON(ExecPayload{Argv: c.argv}),
			DeclaredParams: []core.Param{{Name: "v", Pattern: c.pattern, Default: "the default"}},
			Params:         core.NewParamValues(map[string]string{"v": c.value}),
		})
		if c.runs && err != nil || !c.runs && !errors.Is(err, core.ErrInvalid) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
