package jobsource

import "testing"

func TestSplitReversesJoin(t *testing.T) {
	for _, origin := range []string{"", "acme/shop//jobs/a.yaml#ID", "/srv/my (old) jobs/a.yaml#"} {
		for _, file := range []string{"billing", "billing (EU)", "/srv/jobs/a.yaml"} {
			source := Join(file, origin)
			if gotFile, gotOrigin := Split(source); gotFile != file || gotOrigin != origin {
				t.Errorf("Split(%q) = %q, %q", source, gotFile, gotOrigin)
			}
			if !Matches(source, source) || !Matches(source, file) || Matches(source, file+"2") || Matches(source, Join(file, "/other#")) {
				t.Errorf("Matches does not match %q with itself and its file only", source)
			}
		}
	}
}

func TestKindsOfSource(t *testing.T) {
	for source, want := range map[string][2]bool{
		"":                       {false, false},
		Anonymous([]string{"a"}): {false, false},
		"/srv/jobs.yaml":         {true, false},
		`C:\jobs.yaml`:           {true, false},
		"team/billing":           {true, true},
	} {
		if got := [2]bool{IsOwner(source), IsName(source)}; got != want {
			t.Errorf("IsOwner and IsName of %q = %v, want %v", source, got, want)
		}
	}
}

// TestAnonymousIsStable matters because pods of earlier releases derive the same name.
func TestAnonymousIsStable(t *testing.T) {
	if got, want := Anonymous([]string{"b", "a"}), "unnamed job file 7e18f737311b"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
