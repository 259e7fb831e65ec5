package compat_test

import (
	"archive/zip"
	"encoding/json"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// The stored files never change, so their checks must not depend on today's date. Whatever must stay in
// the future is due at farFuture. Pods delete expired data, so each check reads and edits the store
// before it starts a pod. The one limit is that pods skip a task that has been due for ten years.
const farFuture = "2100-01-01T00:00:00Z"

// A manifest is the file expected.json in each stored file.
type manifest struct {
	Parts  []string          `json:"parts,omitempty"`  // keys of storedParts
	Tokens map[string]string `json:"tokens,omitempty"` // secrets by name
	Views  map[string]any    `json:"views,omitempty"`  // the release's own JSON output, by command line
}

// A fixture is a scenario whose directory has the content of a stored file. Pods and commands run in
// that directory, so the stored payloads need no absolute path.
type fixture struct {
	*scenario
	manifest

	file  string
	bin   string   // the current version
	later []string // binaries that must be able to use the data after bin has written to it

	skipped []string // jobs whose stored fire time must not run
}

// storedFiles maps the name of each kind of stored file to its check.
var storedFiles = map[string]func(*fixture){
	"redis":         (*fixture).checkRedis,
	"redis-level-1": (*fixture).checkRedis,
	"etcd":          (*fixture).checkEtcd,
	"etcd-level-1":  (*fixture).checkEtcd,
	"raft":          (*fixture).checkRaft,
	"raft-level-1":  (*fixture).checkRaft,
	"backup":        (*fixture).checkBackup,
	"migration":     (*fixture).checkMigration,
	"evacuation":    (*fixture).checkEvacuation,
	"archive":       (*fixture).checkArchive,
	"notifications": (*fixture).checkNotifications,
}

// TestRelease_Stored checks the stored files of all releases that the changelog lists.
func TestRelease_Stored(t *testing.T) {
	t.Parallel()
	current := proctest.BuildBelfry(t)
	for _, version := range releases(t) {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			checkStoredFiles(t, version, current)
		})
	}
}

// testBaselineAfterCurrent checks that the baseline can still use its stored data after the current
// version has written to it, because its pods keep running during a rolling upgrade.
func testBaselineAfterCurrent(t *testing.T, released, current string) {
	checkStoredFiles(t, releases(t)[0], current, released)
}

// releases returns the versions in the changelog, newest first.
func releases(t *testing.T) []string {
	t.Helper()
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	var versions []string
	for _, heading := range regexp.MustCompile(`(?m)^## (\d+\.\d+\.\d+)`).FindAllStringSubmatch(string(changelog), -1) {
		versions = append(versions, heading[1])
	}
	if dirs, _ := filepath.Glob("testdata/*.*.*"); len(dirs) == 0 || len(dirs) > len(versions) {
		t.Fatalf("the stored files are in %v, but the changelog lists %v", dirs, versions)
	}
	return versions
}

func checkStoredFiles(t *testing.T, version, current string, later ...string) {
	t.Helper()
	dir := filepath.Join("testdata", version)
	files, _ := filepath.Glob(filepath.Join(dir, "*.zip"))
	for _, kind := range backends {
		if file := filepath.Join(dir, kind+".zip"); !slices.Contains(files, file) {
			t.Errorf("%s is missing; see \"Making a release\" in CONTRIBUTING.md", file)
		}
	}
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".zip")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, current)
			f.later = later
			f.extract(file)
			storedFiles[name](f)
		})
	}
}

func newFixture(t *testing.T, bin string) *fixture {
	t.Helper()
	f := &fixture{scenario: newScenario(t, store{}), bin: bin}
	f.ref = "."
	f.write("checker", inputChecker)
	return f
}

func (f *fixture) extract(file string) {
	f.t.Helper()
	f.file = file
	files, err := zip.OpenReader(file)
	f.check(err)
	defer files.Close()
	f.check(os.CopyFS(f.dir, files))
	text, err := os.ReadFile(filepath.Join(f.dir, "expected.json"))
	f.check(err)
	f.check(json.Unmarshal(text, &f.manifest))
	for _, name := range f.Parts {
		part, ok := storedParts[name]
		if !ok {
			f.t.Fatalf("the part %s has no check", name)
		}
		if part.adapt != nil {
			part.adapt(f)
		}
	}
}

// changing lists the fields of a job that depend on the time of the command.
var changing = []string{"next", "behind"}

func (f *fixture) checkRedis() {
	f.scenario = f.loadRedis("redis")
	f.expectViews(f.bin, f.Views, changing...)
	f.prepare()
	f.run()
}

func (f *fixture) checkEtcd() {
	f.scenario, _ = f.loadEtcd("etcd")
	f.expectViews(f.bin, f.Views, changing...)
	f.prepare()
	f.run()
}

// checkRaft starts the cluster's only member at a new address. The member runs in this process
// until the pod starts.
func (f *fixture) checkRaft() {
	f.s = raftStoreIn(filepath.Join(f.dir, "raft"), proctest.QuietAddr(f.t))
	member, err := raft.Open(backend.WithLogger(f.t.Context(), slog.New(slog.DiscardHandler)), f.s.pod(0))
	f.check(err)
	f.t.Cleanup(func() { _ = member.Close() })
	f.expectViews(f.bin, f.Views, changing...)
	f.prepare()
	f.check(member.Close())
	f.run()
}

// notTransferred lists the fields that a restore or a migration does not preserve: a record's
// version, and the pod's name in a successful outcome.
var notTransferred = []string{"version", "pod"}

// checkTransferred checks the result of a restore or a migration. The audit log must have a new entry
// for each of the given operations, newest first.
func (f *fixture) checkTransferred(operations ...string) {
	var added []any
	for _, did := range operations {
		added = append(added, map[string]any{"kind": admintype.AuditBackend, "did": did})
	}
	f.Views[auditView] = append(added, f.Views[auditView].([]any)...)
	f.expectViews(f.bin, f.Views, slices.Concat(changing, notTransferred)...)
	for _, id := range f.skipped {
		if counts, _ := f.field(f.bin, "job get "+id, "counts").(map[string]any); counts["skipped_misfire"] == 0.0 || counts["pending"] != 0.0 {
			f.t.Errorf("job %s has the counts %v, want only skipped fire times", id, counts)
		}
		f.do(f.bin, "job pause "+id) // its next fire time can fall into this test
	}
	f.prepare()
	f.run()
}

// checkBackup restores a backup. That ends the two runs in progress: "holder" is lost, and "long" waits
// for its second attempt.
func (f *fixture) checkBackup() {
	holder, long := f.listed("job list", "holder"), f.listed("job list", "long")
	delete(holder, "pending")
	maps.Copy(holder["counts"].(map[string]any), map[string]any{"lost": 1.0, "pending": 0.0})
	long["pending"] = []any{map[string]any{"attempt": 2.0, "state": "waiting"}}
	const limit = 50 // of belfry runs
	failed := append([]any{map[string]any{"job": "holder", "kind": "lost"}}, f.Views["runs --failed"].([]any)...)
	f.Views["runs --failed"] = failed[:min(len(failed), limit)]

	f.s = redisStore(f.t)
	f.do(f.bin, "restore belfry.backup --missed misfire")
	f.checkTransferred("restored")
}

func migrateLine(from, to string) string {
	return "migrate --yes --allow-unserved --from " + from + " --to " + to
}

// checkMigration checks both ways out of a migration that was killed after it had sealed records.
func (f *fixture) checkMigration() {
	f.fork("resumed", func(f *fixture) {
		from := f.loadRedis("from")
		f.scenario = f.loadRedis("to")
		if action := from.field(f.bin, migrateLine(from.s.client, f.s.client), "action"); action != admintype.MigrateResume {
			f.t.Errorf("the action of the second migration is %v, want %s", action, admintype.MigrateResume)
		}
		for _, bin := range f.bins() {
			if a := call(f.t, bin, f.dir, from.s.client, "job pause billing/report"); a.code != 1 || !strings.Contains(a.errors, "moved") {
				f.t.Errorf("a change in the old store: %+v", a)
			}
		}
		f.checkTransferred("migrated")
	})
	f.fork("abandoned", func(f *fixture) {
		f.scenario = f.loadRedis("from")
		f.do(f.bin, "migrate --abandon --yes")
		if slices.Contains(f.Parts, "lanes") { // the other store may have run the fire times that have passed
			f.skipped = []string{"late-poll", "late-union", "typed"}
		}
		for _, id := range f.skipped {
			delete(f.listed("job list", id), "counts")
		}
		f.checkTransferred("abandoned")
	})
}

// checkEvacuation finishes a move back from a full etcd. The release was killed when some records
// existed only as temporary copies.
func (f *fixture) checkEvacuation() {
	full, etcd := f.loadEtcd("from")
	f.check(etcd.SetFull(f.t.Context(), true))
	f.scenario = f.loadRedis("to")
	f.do(f.bin, migrateLine(full.s.client, f.s.client))
	f.checkTransferred("migrated")
}

// fork runs a check in a parallel subtest, on a copy of the fixture.
func (f *fixture) fork(name string, check func(*fixture)) {
	f.t.Run(name, func(t *testing.T) {
		t.Parallel()
		fork := newFixture(t, f.bin)
		fork.later = f.later
		fork.extract(f.file)
		check(fork)
	})
}

func (f *fixture) bins() []string { return append([]string{f.bin}, f.later...) }
