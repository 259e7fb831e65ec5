package handlers

import (
	"strings"
	"testing"
)

func TestProgramsInheritNoSecret(t *testing.T) {
	t.Parallel()
	environ := []string{"PATH=/bin:/usr/bin", "LANG=C", "JOB_PW=hunter2", "HOOK=https://chat.example.com/T0/abc", "BELFRY_X=1"}
	const show = `"argv": ["echo $PATH,$LANG,${JOB_PW:+pw},${HOOK:+hook},$BELFRY_X"], "shell": true`
	for _, c := range []struct{ allow, fields, want string }{
		{"env:JOB_*", ``, "/bin:/usr/bin,C,,,"},
		{"env:JOB_*", `, "env": {"JOB_PW": "${pw}"}, "secrets": {"pw": "env:JOB_PW"}`, "/bin:/usr/bin,C,pw,,"},
		{"env:HOOK", `, "env": {"HOOK": "${h}"}, "secrets": {"h": "env:HOOK"}`, "/bin:/usr/bin,C,pw,hook,"},
		{"env:*", ``, "/bin:/usr/bin,,,,"},
	} {
		e := &Exec{Environ: environ, Secrets: &Secrets{Environ: environ, Allow: []string{c.allow}, Credentials: []string{"HOOK"}}}
		if o := outcomeOf(t, e.Run, "{"+show+c.fields+"}"); strings.TrimSpace(o.Output) != c.want {
			t.Errorf("%s%s: printed %q, want %q; %s", c.allow, c.fields, o.Output, c.want, o.Error)
		}
	}
}

func TestCredentialsOfThePodAreMasked(t *testing.T) {
	t.Parallel()
	environ := []string{"HOOK=https://chat.example.com/T0/abc", "MAIL_USER=ops", "https_proxy=http://ann:pw%21@proxy:3128", "NO_PROXY=example.com"}
	e := &Exec{Environ: environ, Secrets: &Secrets{Environ: environ, Credentials: []string{"HOOK", "MAIL_USER"}}}
	o := outcomeOf(t, e.Run, `{"argv": ["echo https://chat.example.com/T0/abc chat.example.com ops $https_proxy $NO_PROXY"], "shell": true}`)
	if want := "*** chat.example.com ops http://***@proxy:3128 example.com\n"; o.Output != want {
		t.Errorf("printed %q, want %q; %s", o.Output, want, o.Error)
	}
}

func TestProgramsInheritThePathOfWindows(t *testing.T) {
	t.Parallel()
	if s := (&Secrets{Allow: []string{"env:*"}}); s.withholds("Path") {
		t.Error("Path is withheld")
	}
}
