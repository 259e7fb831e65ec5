package cli

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
)

// TestImportOwnershipModel lets two teams edit and import their job files at random, always at the same
// path. An import must not touch the other team's jobs, and must delete or name each job of a deleted file.
func TestImportOwnershipModel(t *testing.T) {
	t.Parallel()
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			m := &importModel{
				t: t, random: rand.New(rand.NewPCG(seed, 0)), store: memory.New(), root: t.TempDir(),
				inGit: seed%2 == 0, importedFrom: map[string]string{},
			}
			teams := []*modelTeam{{name: "red", files: map[string]*modelFile{}}, {name: "blue", files: map[string]*modelFile{}}}
			for range 60 {
				team := pickOne(m.random, teams)
				m.edit(team)
				m.edit(team)
				m.importSome(team)
			}
			if m.pruned == 0 {
				t.Error("no import has pruned a deleted file")
			}
		})
	}
}

type importModel struct {
	t      *testing.T
	random *rand.Rand
	store  *memory.Store
	root   string
	inGit  bool // each team has a repository, and their files can have equal names

	serial       int
	importedFrom map[string]string // the path of the file that last stored each job
	pruned       int               // jobs of deleted files
}

type modelTeam struct {
	name  string
	files map[string]*modelFile // by path
}

type modelFile struct {
	name string
	jobs []string
}

func pickOne[T any](random *rand.Rand, list []T) T { return list[random.IntN(len(list))] }

func (m *importModel) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// unique returns a new job ID or file name.
func (m *importModel) unique() string {
	m.serial++
	return fmt.Sprintf("n%04d", m.serial)
}

// edit creates, deletes, moves, renames or changes a file.
func (m *importModel) edit(team *modelTeam) {
	paths := []string{"jobs/a.yaml", "jobs/b.yaml", "jobs/sub/c.yaml", "jobs/sub/d.yaml", "e.yaml"}
	path := pickOne(m.random, paths)
	file := team.files[path]
	if file == nil {
		file = &modelFile{name: m.unique(), jobs: []string{m.unique()}}
		if m.inGit && path == paths[0] && !team.has(func(f *modelFile) bool { return f.name == "common" }) {
			file.name = "common"
		}
		team.files[path] = file
		return
	}
	switch other := pickOne(m.random, paths); m.random.IntN(7) {
	case 0, 1:
		delete(team.files, path)
	case 2:
		delete(team.files, path)
		team.files[other] = file
	case 3:
		file.name = m.unique()
	case 4:
		file.jobs = append(file.jobs[1:], m.unique())
	case 5:
		file.jobs = append(file.jobs, m.unique())
	default:
		if !team.defines("contested") {
			file.jobs = append(file.jobs, "contested")
		}
	}
}

func (team *modelTeam) has(match func(*modelFile) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(team.files)), match)
}

func (team *modelTeam) defines(id string) bool {
	return team.has(func(f *modelFile) bool { return slices.Contains(f.jobs, id) })
}

// checkOut replaces the content of the root with the team's files.
func (m *importModel) checkOut(team *modelTeam) {
	write := func(path, text string) {
		path = filepath.Join(m.root, path)
		m.must(os.MkdirAll(filepath.Dir(path), 0o700))
		m.must(os.WriteFile(path, []byte(text), 0o600))
	}
	m.must(os.RemoveAll(m.root))
	if m.inGit {
		write(".git/config", "[remote \"origin\"]\n\turl = git@example.com:acme/"+team.name+".git\n")
	}
	for path, file := range team.files {
		text := "name: " + file.name + "\njobs:\n"
		for _, id := range file.jobs {
			text += "- {id: " + id + ", schedule: manual, description: " + team.name + "}\n"
		}
		write(path, text)
	}
}

// owners returns the team whose definition is stored for each job.
func (m *importModel) owners() map[string]string {
	s, err := core.New(m.store.Connect(), nil)
	m.must(err)
	owners := map[string]string{}
	for job, err := range s.Jobs(m.t.Context(), core.JobQuery{}) {
		m.must(err)
		owners[job.ID] = job.Description
	}
	return owners
}

// importSome imports a directory, its files as a glob would, or one file, and checks the result.
func (m *importModel) importSome(team *modelTeam) {
	dir := pickOne(m.random, []string{"", "jobs/", "jobs/", "jobs/", "jobs/sub/"})
	paths := slices.DeleteFunc(slices.Sorted(maps.Keys(team.files)), func(path string) bool { return !strings.HasPrefix(path, dir) })
	if len(paths) == 0 {
		return
	}
	args, whole := []string{dir}, true
	switch m.random.IntN(6) {
	case 0:
		args, whole = paths, false
	case 1:
		paths = []string{pickOne(m.random, paths)}
		args, whole = paths, false
	}

	m.checkOut(team)
	before := m.owners()
	code, out := m.runImport(args)
	after := m.owners()
	m.t.Logf("%s imports %q:\n%s", team.name, args, out)
	if code != ExitOK {
		if code != ExitUsage || !strings.Contains(out, "belongs to the job file") || !maps.Equal(before, after) {
			m.t.Fatalf("exit code %d, and the jobs have changed from %v to %v", code, before, after)
		}
		return
	}
	for _, path := range paths {
		for _, id := range team.files[path].jobs {
			if m.importedFrom[id] = path; after[id] != team.name {
				m.t.Fatalf("%s was not stored", id)
			}
		}
	}
	for id, owner := range before {
		from := m.importedFrom[id]
		switch {
		case owner != team.name && after[id] != owner:
			m.t.Fatalf("%s of %s was deleted or replaced", id, owner)
		case owner != team.name, team.defines(id):
		case after[id] == "" && team.files[from] == nil:
			m.pruned++
		case after[id] != "" && whole && strings.HasPrefix(from, dir) && !strings.Contains(out, `"`+id+`"`):
			m.t.Fatalf("%s from %s was left without a word", id, from)
		}
	}
}

func (m *importModel) runImport(paths []string) (code int, output string) {
	args := []string{"job", "import", "--backend", "test://", "--prune", "--yes", "-o", "json"}
	for _, path := range paths {
		args = append(args, filepath.Join(m.root, path))
	}
	var out bytes.Buffer
	code = Main(m.t.Context(), args, Config{
		Backends: backend.Openers{"test": func(context.Context, string) (core.Store, error) { return m.store.Connect(), nil }},
		Stdin:    strings.NewReader(""), Stdout: &out, Stderr: &out,
		Env: func(string) (string, bool) { return "", false },
	})
	return code, out.String()
}
