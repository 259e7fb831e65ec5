package jobsource

import "testing"

func TestSplitReversesJoin(t *testing.T) {
	for _, dir := range []Directory{{}, NewDirectory("jobs", []string{"a", "b"}), NewDirectory("team/my (old) jobs", nil)} {
		for _, file := range []string{"billing", "billing (EU)", "/srv/jobs/a.yaml", "a (directory b)"} {
			source := Join(file, dir)
			if gotFile, gotDir := Split(source); gotFile != file || gotDir != dir {
				t.Errorf("Split(%q) = %q, %v", source, gotFile, gotDir)
			}
			if !Same(source, file) || Same(source, file+"2") {
				t.Errorf("Same does not match %q with its own file only", source)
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
