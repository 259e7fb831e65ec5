package notify

import (
	"fmt"
	"strings"
	"testing"
)

func TestAlertShowsItsRemedy(t *testing.T) {
	t.Parallel()
	alert := Notice{Job: "backup", Kind: Failing, Remedy: "run belfry task retry 'a~<!channel>'", Output: "one\ntwo"}
	for want, r := range map[string]*Receiver{
		"'a~<!channel>'":       {Type: typeNtfy},
		"'a~&lt;!channel&gt;'": {Type: "slack"},
		`'a\~\<!channel\>'`:    {Type: "discord"},
		"'a~‹!channel>'":       {Body: "{{json .Text}}"},
	} {
		m := r.message([]Notice{alert}, 0)
		if want := "backup failed\n  Fix: run belfry task retry " + want + "\n    one\n    two"; m.Text != want {
			t.Errorf("the text is %q, want %q", m.Text, want)
		}
		if m.Notices[0].Remedy != alert.Remedy {
			t.Errorf("the notice's remedy was changed to %q", m.Notices[0].Remedy)
		}
	}
}

func TestTextLimitsRemedies(t *testing.T) {
	t.Parallel()
	text := func(notices ...Notice) string { return (&Receiver{Type: "slack"}).message(notices, 0).Text }

	if got := text(Notice{Job: "a", Kind: Recovered, Remedy: "wait"}); got != "a recovered" {
		t.Errorf("a recovery reads %q", got)
	}
	long := Notice{Job: "a", Kind: Failing, Remedy: strings.Repeat("x", maxRemedyBytes+1)}
	if got := text(long); got != "a failed\n  Fix: see belfry doctor" {
		t.Errorf("an alert with a long remedy reads %q", got)
	}

	var many []Notice
	for i := range 50 {
		many = append(many, Notice{Job: fmt.Sprint("j", i), Kind: Unserved, Remedy: "start a pod"})
	}
	got := text(many...)
	once := strings.Count(got, "start a pod") == 1 && strings.Count(got, "Fix: as for j0\n") == maxRemedies-1
	if !once || !strings.HasSuffix(got, "j49 has no pod that can run it\nFor the other fixes, see belfry doctor --all") {
		t.Errorf("a message about many jobs reads:\n%s", got)
	}
}
