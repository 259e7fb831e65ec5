package compat_test

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"context"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

var record = flag.String("record", "", "write the stored files of the baseline to testdata/`VERSION`")

// TestRecord writes the stored files of the latest release. Stored data includes the host name, so run
// it in a namespace:
//
//	unshare --map-root-user --uts sh -c 'hostname localhost && go test -C test ./compat -run TestRecord -record X.Y.Z'
func TestRecord(t *testing.T) {
	t.Parallel()
	if *record == "" {
		t.Skip("the test writes files; run it with -record VERSION")
	}
	if host, err := os.Hostname(); host != "localhost" {
		t.Fatalf("the host name is %q (%v); see the comment of TestRecord", host, err)
	}
	all := strings.Fields("jobs features secrets secret-tasks literal-secrets operations backlog declarations lanes overrides erasure irregular-runs")
	idle := strings.Fields("secrets secret-tasks literal-secrets operations lanes overrides") // the parts without a live run
	bin := proctest.BuildReleased(t, proctest.Baseline)
	for name, write := range map[string]func(*recorder){
		"redis":         func(r *recorder) { r.redis(slices.Concat(all, []string{"roster", "problems"})); r.backup(all) },
		"etcd":          func(r *recorder) { r.etcd(all, etcdtest.Newest) },
		"raft":          func(r *recorder) { r.raft(all) },
		"migration":     func(r *recorder) { r.migration(idle); r.evacuation() },
		"archive":       func(r *recorder) { r.archive("--http-url https://belfry.example --http " + proctest.QuietAddr(r.t)) },
		"notifications": (*recorder).notifications,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			write(newRecorder(t, bin, proctest.Baseline, filepath.Join("testdata", *record, name+".zip")))
		})
	}
}

// A recorder is a fixture whose binary is a release, and whose file does not exist yet.
type recorder struct {
	*fixture

	commit string
	want   map[string]int  // executions so far
	fleet  []*proctest.Pod // further pods, which are killed with the pod "writer"
}

func newRecorder(t *testing.T, bin, commit, file string) *recorder {
	t.Helper()
	r := &recorder{fixture: newFixture(t, bin), commit: commit, want: map[string]int{}}
	r.file = file
	return r
}

// save writes the stored file. It has the manifest, and the named files and directories of the scenario.
func (r *recorder) save(names ...string) {
	text, err := json.MarshalIndent(r.manifest, "", "\t")
	r.check(err)
	write(r.t, filepath.Join(r.dir, "expected.json"), string(text)+"\n")
	var out bytes.Buffer
	files := zip.NewWriter(&out)
	files.RegisterCompressor(zip.Deflate, func(w io.Writer) (io.WriteCloser, error) { return flate.NewWriter(w, flate.BestCompression) })
	for _, name := range append(names, "expected.json") {
		r.check(fs.WalkDir(os.DirFS(r.dir), name, func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			data, err := os.ReadFile(filepath.Join(r.dir, path))
			r.check(err)
			if i := bytes.Index(data, []byte(filepath.Dir(r.dir))); i >= 0 {
				return fmt.Errorf("%s has a path of this machine, after %q", path, data[max(0, i-80):i])
			}
			w, err := files.Create(path)
			r.check(err)
			_, err = w.Write(data)
			return err
		}))
	}
	r.check(files.Close())
	r.check(os.MkdirAll(filepath.Dir(r.file), 0o750))
	write(r.t, r.file, out.String())
}

func (r *recorder) redis(parts []string) {
	r.s = redisStore(r.t)
	r.store(parts, (*proctest.Pod).Kill)
	r.writeDump("redis", r.dumpRedis())
	r.save("redis")
}

func (r *recorder) etcd(parts []string, version etcdtest.Version) {
	e := etcdtest.Start(r.t, etcdtest.Options{Version: version, NoFsync: true})
	r.s = serverStore("etcd", e.URL(""))
	r.store(parts, (*proctest.Pod).Kill)
	r.writeDump("etcd", r.dumpEtcd(e))
	r.save("etcd")
}

// raft records a member's directory. The member may later dial its stored address, so it gets one
// that no other test uses.
func (r *recorder) raft(parts []string) {
	_, port, err := net.SplitHostPort(proctest.QuietAddr(r.t))
	r.check(err)
	r.s = raftStoreIn(filepath.Join(r.dir, "raft"), "127.0.0.77:"+port)
	r.store(parts, (*proctest.Pod).Kill)

	// An erasure causes a second snapshot. Without it, as after a crash, the member replays the erasure.
	snapshots, _ := filepath.Glob(filepath.Join(r.dir, "raft", "0", "snapshots", "*"))
	if len(snapshots) == 0 {
		r.t.Fatal("the member has no snapshot")
	}
	for _, later := range snapshots[1:] {
		r.check(os.RemoveAll(later))
	}
	r.save("raft")
}

// snapshot makes a stopped Raft member write a snapshot, which it otherwise does only for a large log.
func (r *recorder) snapshot() {
	_, addr, _ := strings.Cut(r.s.client, "@")
	r.do(r.bin, "raft recover raft/0 --yes --addr "+addr)
}

// backup continues a recording of Redis with a backup, which holds the given parts.
func (r *recorder) backup(parts []string) {
	r.file, r.Parts = filepath.Join(filepath.Dir(r.file), "backup.zip"), parts
	r.do(r.bin, "backup belfry.backup")
	r.save("belfry.backup")
}

// interruptMigration starts to migrate the dump file "original", and kills the command when arrived
// reports that the target has some jobs.
func (r *recorder) interruptMigration(to store, arrived func() bool) {
	r.scenario = r.loadRedis("original")
	r.killWhen(r.bin, migrateLine("REDIS", to.client), arrived)
	if !r.dumpRedis().has(`{"f":2,"moved":`) {
		r.t.Fatal("the release has sealed no record")
	}
}

func (r *recorder) migration(parts []string) {
	r.s = redisStore(r.t)
	r.store(parts, (*proctest.Pod).Stop)
	r.writeDump("original", r.dumpRedis())
	to := r.on(redisStore(r.t))
	c := to.redisClient()
	r.interruptMigration(to.s, func() bool { return hasRecord(r.t.Context(), c, "job/exec~queued") })
	r.writeDump("from", r.dumpRedis())
	r.writeDump("to", to.dumpRedis())
	r.save("from", "to")
}

// evacuation continues a recording of a migration. It interrupts a migration of the same data to etcd,
// fills etcd and starts to move back. It kills that command when a task exists only as a temporary copy.
func (r *recorder) evacuation() {
	r.file = filepath.Join(filepath.Dir(r.file), "evacuation.zip")
	e := etcdtest.Start(r.t, etcdtest.Options{NoFsync: true})
	c := e.Client(r.t)
	exists := func() bool {
		found, err := c.Get(r.t.Context(), "belfry/r/job/exec~queued")
		return err == nil && found.Count > 0
	}
	r.interruptMigration(serverStore("etcd", e.URL("")), exists)
	r.check(e.SetFull(r.t.Context(), true))
	r.killWhen(r.bin, migrateLine(e.URL(""), "REDIS"), func() bool { return !exists() })
	to := r.dumpRedis()
	if !to.has("escrow/job/exec~queued") {
		r.t.Fatal("the release has left no temporary copy")
	}
	r.writeDump("from", r.dumpEtcd(e))
	r.writeDump("to", to)
	r.save("from", "to")
}

// hasRecord reports whether a Redis store has a record.
func hasRecord(ctx context.Context, c *goredis.Client, key string) bool {
	const script = `for _, shard in ipairs(redis.call("KEYS", "*:state")) do
		if redis.call("HEXISTS", shard, ARGV[1]) == 1 then return 1 end
	end`
	return c.Eval(ctx, script, nil, key).Err() == nil
}

// has reports whether a word of the dump contains text.
func (d dump) has(text string) bool {
	return slices.ContainsFunc(slices.Concat(d...), func(word string) bool { return strings.Contains(word, text) })
}

// archive records an archive and the store that publishes it. A pod waits a minute before it archives
// audit entries, so a program writes them.
func (r *recorder) archive(flags string) {
	r.s = redisStore(r.t)
	r.write("small", smallPrinter)
	r.do(r.bin, `job add short --schedule manual --keep 1 -- sh DIR/program
		job add long --schedule manual --retry-max 1 --retry-delay 100ms -- sh DIR/printer
		job add small --schedule manual -- sh DIR/small`)
	r.fillArchive(r.bin, "writer", flags, "small")
	r.runProgram("archiveaudit", filepath.Join(r.dir, "archive"))
	r.expectLogs(r.bin)
	r.Views = r.views(r.bin, map[string]string{archivedRuns: "succeeded", "job history report --full": `"edited"`})
	r.writeDump("redis", r.dumpRedis())
	r.save("redis", "archive")
}

// runProgram builds a program in testdata with the packages of the release, and runs it.
func (r *recorder) runProgram(name string, args ...string) {
	file, err := filepath.Abs(filepath.Join("testdata", name, "main.go"))
	r.check(err)
	cmd := exec.Command("go", append([]string{"run", "-C", proctest.ReleasedSource(r.t, r.commit), file}, args...)...)
	cmd.Env = append(os.Environ(), "GOWORK=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		r.t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
}

// notifications records a notification state that is split across records.
func (r *recorder) notifications() {
	r.s = redisStore(r.t)
	noise := func() string {
		var text strings.Builder
		for range 7 {
			text.WriteString(rand.Text())
		}
		return "~" + text.String() + "~"
	}
	var jobs []any
	for i := range noisyJobs {
		id := fmt.Sprint("noisy-", i)
		jobs = append(jobs, map[string]any{
			"id": id, "schedule": "every 1s", "max_runs": 1, "misfire": map[string]any{"after": "1h"},
			"handler": "exec", "payload": map[string]any{"argv": []string{"false"}}, "labels": labelsOf(id, noise),
		})
	}
	text, err := json.Marshal(map[string]any{"jobs": jobs})
	r.check(err)
	write(r.t, filepath.Join(r.dir, "noisy.json"), string(text))
	r.do(r.bin, "job import noisy.json")
	p := r.start(r.bin, "pod --name worker")
	waitfor.Condition(r.t, "the jobs have failed", func() bool {
		return !slices.ContainsFunc(r.must(r.bin, "job list -o json").json(r.t).([]any), func(job any) bool { return job.(map[string]any)["recent"] == nil })
	})
	p.Stop()

	box := r.startInbox(false)
	r.notifyUntil(r.bin, "writer", box, "the release tries to deliver", func() bool { return box.refused })
	r.do(r.bin, "job delete --prefix noisy- --yes\njob delete belfry:notify")
	r.writeDump("redis", r.withoutNoise(r.dumpRedis()))
	r.save("redis")
}

// withoutNoise removes the random text from the labels, which would make the stored file too large. It
// divides the shorter notification state among the same chunks, and drops the remains of the jobs.
func (r *recorder) withoutNoise(d dump) dump {
	d = slices.DeleteFunc(d, func(command []string) bool { return dump{command}.has("/noisy-") })
	specs := map[string][]string{} // commands by record key
	for _, command := range d {
		if strings.HasSuffix(command[1], ":spec") {
			specs[command[2]] = command
		}
	}
	var head struct {
		Chunks []string `json:"chunks"`
	}
	r.check(json.NewDecoder(flate.NewReader(strings.NewReader(specs["notify"][3]))).Decode(&head))
	if len(head.Chunks) < 2 {
		r.t.Fatalf("the release has not split its state: %d chunks", len(head.Chunks))
	}
	var parts []io.Reader
	for _, key := range head.Chunks {
		parts = append(parts, strings.NewReader(specs[key][3]))
	}
	state, err := io.ReadAll(flate.NewReader(io.MultiReader(parts...)))
	r.check(err)
	var short strings.Builder
	w, err := flate.NewWriter(&short, flate.BestCompression)
	r.check(err)
	_, err = w.Write(regexp.MustCompile(`~[A-Z2-7]{100,}~`).ReplaceAll(state, nil))
	r.check(err)
	r.check(w.Close())
	for key, command := range specs {
		if i, n := slices.Index(head.Chunks, key), len(head.Chunks); i >= 0 {
			command[3] = short.String()[i*short.Len()/n : (i+1)*short.Len()/n]
		} else if strings.HasPrefix(key, "notify/chunk/") {
			command[3] = "left by an interrupted write"
		}
	}
	return d
}
