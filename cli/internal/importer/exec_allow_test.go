package importer

import (
	"slices"
	"testing"
)

func TestPlainCommand(t *testing.T) {
	for line, want := range map[string][]string{
		"/opt/a":                      {"/opt/a"},
		"/opt/a \t--to=x@y:1,2  +%F":  {"/opt/a", "--to=x@y:1,2", "+%F"},
		`/opt/a "it's *" '$b "c"' ''`: {"/opt/a", "it's *", `$b "c"`, ""},
		`/opt/é --name="a b"c`:        {"/opt/é", "--name=a bc"},
	} {
		if got := plainCommand(line); !slices.Equal(got, want) {
			t.Errorf("%s gives %q, want %q", line, got, want)
		}
	}
	for _, line := range []string{
		"", "cd /opt", "A=1 /a", "./a", "/a*", "/a ?", "/a [b]", "/a {b,c}", "/a ~", "/a $B", `/a "$B"`, "/a `b`", "/a \"`b`\"",
		"/a >b", "/a <b", "/a | b", "/a; b", "/a &", "/a # b", `/a b\ c`, `/a '\n'`, `/a "b`, "/a (b)",
	} {
		if got := plainCommand(line); got != nil {
			t.Errorf("%s needs a shell, but gives %q", line, got)
		}
	}
}

func TestExecAllowRemark(t *testing.T) {
	checkImports(t, []importCase{
		{name: "plain.crontab", text: "SHELL=/bin/sh\n@daily /bin/echo 'a  b' c", has: "#!", lacks: "exec-allow|shell:", prints: "a  b c\n"},
		{name: "redirect.crontab", text: "@daily /opt/a\n@daily /opt/a >/dev/null", has: "--exec-allow: a-2;"},
		{name: "variable.crontab", text: "PATH=/bin\n@daily /opt/a", has: "--exec-allow: a;"},
		{name: "bash.crontab", text: "SHELL=/bin/bash\n@daily /opt/a", has: "--exec-allow: a;"},
		{name: "plain.units", text: serviceWith("ExecStart=/opt/a"), lacks: "exec-allow"},
		{name: "two.units", text: serviceWith("ExecStartPre=/opt/a\nExecStart=/opt/b"), has: "--exec-allow: a-b;"},
		{name: "variable.cronjob", text: cronJobWith("@daily", "env: [{name: A, value: b}]"), has: "--exec-allow: a;"},
	})
}
