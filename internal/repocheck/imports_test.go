package repocheck

import (
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/belfry-io/belfry"

// anything stands for every product package of this module.
const anything = "..."

// A rule lists what a package and the packages below it may import. The rule with the longest
// matching directory applies. Packages that share a rule may import each other. A rule must not
// list an import that is no longer used.
type rule struct {
	dir      string
	own      []string // packages of this module
	external []string // third-party modules
	tests    []string // further packages and modules that test files may import
	harness  bool     // non-test files may import "testing" and internal/testutil
}

// rules is the import table. docs/dependencies.md gives the reason for each third-party module.
func rules() []rule {
	const (
		yaml      = "go.yaml.in/yaml/v3"
		goRedis   = "github.com/redis/go-redis/v9"
		etcd      = "go.etcd.io/etcd"
		zap       = "go.uber.org/zap"
		otel      = "go.opentelemetry.io/otel"
		otlp      = "go.opentelemetry.io/proto/otlp"
		protobuf  = "google.golang.org/protobuf"
		porcupine = "github.com/anishathalye/porcupine"
		runewidth = "github.com/mattn/go-runewidth"
		robfig    = "github.com/robfig/cron/v3"
		pack      = "backend/internal/pack"
		remote    = "backend/internal/remote"
		storeurl  = "backend/internal/storeurl"
		table     = "backend/internal/table"
		textutil  = "internal/base/textutil"
		ctxtime   = "internal/base/ctxtime"
		collector = "internal/collector"
		watch     = "internal/clusterwatch"
		promlib   = "github.com/prometheus/client_golang"
		expiry    = "internal/credexpiry"
		explain   = "internal/explain"
		epochid   = "internal/base/epochid"
		fsync     = "internal/base/fsync"
		health    = "internal/health"
		why       = "internal/why"
		httponce  = "internal/base/httponce"
		jobfield  = "internal/base/jobfield"
		jsontag   = "internal/base/jsontag"
		lazymap   = "internal/base/lazymap"
		membudget = "internal/base/membudget"
		operation = "internal/operation"
		secretref = "internal/base/secretref"
		shutdown  = "internal/base/shutdown"
		termtext  = "internal/termtext"
		textfile  = "internal/base/textfile"
		timetext  = "internal/base/timetext"
	)
	return []rule{
		// The engine and the parsers that it needs.
		{
			dir: "core", own: []string{textutil, ctxtime, "core/internal/cron", epochid, "internal/base/fastjson", jobfield, "internal/base/jobsource", lazymap, "internal/base/requestkey", secretref, shutdown, timetext},
			tests: []string{"github.com/cockroachdb/datadriven", "core/internal/clustertest"},
		},
		{dir: "core/internal/cron", own: []string{timetext}},
		{dir: "internal/base/fastjson"},
		{dir: "internal/base/jobsource"},
		{dir: lazymap},
		{dir: jobfield, own: []string{jsontag}},
		{dir: jsontag},
		{dir: epochid},
		{dir: "internal/base/requestkey"},
		{dir: shutdown},
		{dir: timetext, own: []string{textutil}},

		// Backends.
		{dir: "backend", own: []string{"core", storeurl}},
		{dir: "backend/all", own: []string{"backend", "backend/etcd", "backend/memory", "backend/raft", "backend/redis"}},
		{dir: pack},
		{dir: table, own: []string{"core", pack}},
		{dir: remote, own: []string{"core", table}},
		{dir: storeurl, own: []string{"core", textfile}},
		{dir: "backend/memory", own: []string{"core", table}},
		{dir: "backend/redis", own: []string{ctxtime, "core", "backend", epochid, expiry, remote, storeurl, table, textfile}, external: []string{goRedis}},
		{
			dir: "backend/etcd", own: []string{ctxtime, "core", "backend", expiry, pack, remote, storeurl, table, textfile},
			external: []string{etcd, zap, "google.golang.org/grpc"},
		},
		{
			dir: "backend/raft", own: []string{ctxtime, "core", "backend", textutil, "internal/localuser", expiry, fsync, membudget, pack, remote, storeurl, table, textfile},
			external: []string{
				"github.com/hashicorp/raft", "github.com/hashicorp/raft-boltdb", "github.com/hashicorp/go-hclog",
				"go.etcd.io/bbolt", "github.com/klauspost/compress",
				"log", // hclog.Logger must return a *log.Logger
			},
			tests: []string{porcupine, "backend/raft/internal/testutil"},
		},
		{dir: "backend/internal/storetest", own: []string{"core", "internal/base/ctxtime"}, harness: true},
		{dir: "backend/raft/internal/testutil", harness: true},

		// Libraries on top of the engine.
		{dir: "archive", own: []string{textutil, ctxtime, "core", explain, fsync, termtext}, external: []string{"github.com/klauspost/compress", "github.com/minio/minio-go/v7"}},
		{dir: "evidence", own: []string{"core", "internal/base/percentile", textfile}},
		{dir: "jobfile", own: []string{textutil, "core", "internal/base/fastjson", jobfield, jsontag, textfile, timetext}, external: []string{yaml}},
		{dir: "internal/strictjson", own: []string{"core"}},
		{dir: operation, own: []string{"core"}},
		{dir: "internal/rpc", own: []string{"archive", "core", "internal/base/fastjson", explain, health, httponce, why, operation}},
		{
			dir: "web", own: []string{ctxtime, "archive", "core", "internal/rpc", "internal/daysoff", "internal/joblinks", "internal/base/fastjson", explain, health, why, operation, termtext, "jobfile", jobfield, jsontag, "internal/strictjson", "internal/base/requestkey", "metrics", collector, watch},
			external: []string{promlib, otel}, tests: []string{"transfer", "belfrytest"},
		},
		{dir: "metrics", own: []string{"core", collector, health, watch}, external: []string{promlib}},
		{dir: collector, own: []string{"core", health, watch, jobfield}, external: []string{promlib}},
		{dir: watch, own: []string{"core", health}},
		{
			dir: "notify", own: []string{ctxtime, "core", textutil, explain, health, httponce, lazymap, secretref, textfile, jobfield}, external: []string{yaml, "github.com/wneessen/go-mail"},
			tests: []string{"backend/raft", "transfer", "github.com/emersion/go-smtp", "github.com/emersion/go-sasl"},
		},
		{dir: "transfer", own: []string{"core"}, external: []string{"github.com/klauspost/compress"}, tests: []string{"internal/base/requestkey"}},
		{dir: "tracing", own: []string{"core", textutil, jobfield}, external: []string{otel}, tests: []string{"belfrytest", "metrics", "web"}},
		{dir: "cli/handlers", own: []string{"core", httponce, jsontag, "evidence", "internal/strictjson", jobfield, secretref, termtext, textfile}, external: []string{otel, "golang.org/x/sys"}, tests: []string{"belfrytest"}},
		{
			dir: "cli/internal/importer", own: []string{textutil, "core", "cli/handlers", explain, textfile, timetext, "jobfile"},
			external: []string{yaml}, tests: []string{robfig},
		},
		{
			dir: "internal/daysoff", own: []string{textutil, "core", textfile, timetext},
			external: []string{"github.com/arran4/golang-ical", "github.com/teambition/rrule-go"},
		},
		{dir: "internal/joblinks", own: []string{"core", health, timetext}},
		{dir: why, own: []string{"archive", "core", explain, health, termtext, timetext}},
		{dir: health, own: []string{"core", textutil, expiry, explain, timetext, jobfield}},
		{dir: explain, own: []string{textutil, "core", termtext, timetext}, external: []string{runewidth}},
		{dir: textfile, external: []string{"golang.org/x/text"}},
		{dir: expiry, own: []string{"core"}},
		{dir: "internal/localuser"},
		{dir: fsync},
		{dir: httponce},
		{dir: membudget, external: []string{"github.com/KimMachineGun/automemlimit"}},
		{dir: textutil},
		{dir: ctxtime},
		{dir: termtext},
		{dir: secretref},
		{dir: "internal/base/localport"},
		{dir: "internal/base/percentile"},
		{dir: "internal/base/scratch"},
		{dir: "internal/localserver", own: []string{"internal/base/localport"}},
		{dir: "internal/tcpproxy", external: []string{"golang.org/x/sys"}},

		// Programs.
		{
			dir: "cli", own: []string{anything}, external: []string{"github.com/urfave/cli/v2", yaml, "golang.org/x/term", runewidth, otel},
			tests: []string{"github.com/rogpeppe/go-internal", "google.golang.org/grpc", otlp, protobuf},
		},
		{dir: "cli/belfry", own: []string{"core", "backend/all", "backend/redis", "cli", membudget}},
		{dir: "bench", own: []string{anything}, external: []string{goRedis, etcd, zap}},
		{dir: "bench/figure", own: []string{"core"}},
		{dir: "internal/benchreport", own: []string{"bench/figure"}},
		{dir: "examples", own: []string{anything}},
		{dir: "deploy", tests: []string{yaml, shutdown}},

		// Test support.
		{dir: "core/internal/clustertest", own: []string{ctxtime, "core", "backend/memory"}, harness: true},
		{dir: "internal/repocheck"},
		{dir: "belfrytest", own: []string{ctxtime, "core", "backend/memory", explain}, harness: true},
		{dir: "backend/backendtest", own: []string{ctxtime, "core"}, external: []string{porcupine}, harness: true},
		{dir: "cli/internal/clitest", own: []string{"core", "backend/memory"}, harness: true},
		{dir: "internal/testutil/proctest", own: []string{"internal/base/localport", "internal/localserver", "internal/tcpproxy", "internal/testutil/syncbuf"}, external: []string{goRedis, "golang.org/x/sys"}, harness: true},
		{dir: "internal/testutil/bubble", harness: true},
		{dir: "internal/testutil/powerloss", own: []string{"internal/testutil/proctest"}, external: []string{"golang.org/x/sys"}, harness: true},
		{dir: "internal/testutil/fieldtest", own: []string{jobfield}, harness: true},
		{dir: "internal/testutil/syncbuf", harness: true},
		{dir: "internal/testutil/timing", harness: true},
		{dir: "internal/testutil/waitfor", own: []string{ctxtime}, harness: true},
		{dir: "internal/testutil/quota", own: []string{"core"}, harness: true},
		{dir: "internal/testutil/faultstore", own: []string{"core"}, harness: true},
		{dir: "internal/testutil/etcdtest", own: []string{"internal/localserver"}, external: []string{etcd, zap}, harness: true},
		{
			dir: "test", own: []string{anything}, harness: true,
			tests: []string{
				goRedis, etcd, zap, robfig, "github.com/adhocore/gronx", "github.com/netresearch/go-cron",
				"github.com/chromedp", "github.com/pb33f", "golang.org/x/exp", "github.com/johannesboyne/gofakes3",
			},
		},
	}
}

// anyTestMayImport lists the packages and modules that are open to every test file.
func anyTestMayImport() []string {
	return []string{"core", "core/admin", "core/admintype", "core/jobtype", "core/storetype", "backend", "backend/all", "backend/backendtest", "backend/internal/storetest", "backend/memory", "internal/base/percentile", "go.uber.org/goleak"}
}

// replacedPackages lists standard packages that only tests and examples may import. Other code uses
// log/slog, math/rand/v2, io and os. A rule's external list can make an exception.
func replacedPackages() []string { return []string{"log", "math/rand", "io/ioutil"} }

// ruleFor returns the rule with the longest directory that contains pkg.
func ruleFor(pkg string) (best rule, ok bool) {
	for _, r := range rules() {
		if under(pkg, r.dir) && len(r.dir) > len(best.dir) {
			best, ok = r, true
		}
	}
	return best, ok
}

// under reports whether p is one of the roots or lies below one.
func under(p string, roots ...string) bool {
	return slices.ContainsFunc(roots, func(root string) bool { return p == root || strings.HasPrefix(p, root+"/") })
}

// allows reports whether the file s may import the path p.
func (r rule) allows(s source, p string) bool {
	own, local := strings.CutPrefix(p, module+"/")
	standard := !strings.Contains(strings.Split(p, "/")[0], ".")
	target, _ := ruleFor(own)
	switch {
	case under(own, "testing", "internal/testutil"):
		return s.test || r.harness
	case standard:
		return s.test || r.dir == "examples" || !slices.Contains(replacedPackages(), p) || slices.Contains(r.external, p)
	case s.test && (slices.Contains(anyTestMayImport(), own) || under(own, r.tests...)):
		return true
	case local:
		if target.dir == "core" && !under(own, "core/internal") {
			own = "core" // stands for all of its public packages
		}
		return target.dir == r.dir || slices.Contains(r.own, own) || slices.Contains(r.own, anything)
	}
	return under(p, r.external...)
}

func TestImports(t *testing.T) {
	t.Parallel()
	files, _ := sources(t)
	for _, s := range files {
		r, ok := ruleFor(s.pkg)
		if !ok {
			t.Errorf("%s: the import table has no rule for %s", s.name, s.pkg)
			continue
		}
		for _, p := range s.imports(t) {
			if !r.allows(s, p) {
				t.Errorf("%s: %s may not import %s", s.name, s.pkg, p)
			}
		}
	}
}

func TestImportTableIsNotStale(t *testing.T) {
	t.Parallel()
	files, _ := sources(t)
	used := make(map[string][]string) // imports of non-test files, by rule
	for _, s := range files {
		if r, ok := ruleFor(s.pkg); ok && !s.test {
			used[r.dir] = append(used[r.dir], s.imports(t)...)
		}
	}
	for _, r := range rules() {
		for _, own := range r.own {
			imported := func(p string) bool { return p == module+"/"+own || own == "core" && under(p, module+"/core") }
			if own != anything && !slices.ContainsFunc(used[r.dir], imported) {
				t.Errorf("%s no longer imports %s; remove it from the import table", r.dir, own)
			}
		}
		for _, m := range r.external {
			if !slices.ContainsFunc(used[r.dir], func(p string) bool { return under(p, m) }) {
				t.Errorf("%s no longer imports %s; remove it from the import table", r.dir, m)
			}
		}
	}
}

// TestRedisProgramNeedsNoOtherBackend keeps etcd and Raft out of the go.sum of a program that uses
// only Redis. `go mod tidy` also records what the tests of every imported package need.
func TestRedisProgramNeedsNoOtherBackend(t *testing.T) {
	t.Parallel()
	list := func(args ...string) []string {
		out, err := exec.CommandContext(t.Context(), "go", append([]string{"list", "-deps"}, args...)...).Output()
		if err != nil {
			t.Fatal(err)
		}
		return strings.Fields(string(out))
	}
	own := slices.DeleteFunc(list("./core", "./backend/redis"), func(p string) bool { return !under(p, module) })
	for _, p := range list(append([]string{"-test"}, own...)...) {
		if under(p, "go.etcd.io", "github.com/hashicorp", "google.golang.org/grpc") {
			t.Errorf("core, backend/redis or their tests depend on %s", p)
		}
	}
}

// TestMetricsAddFewModules checks what package metrics and its tests add to a program that already uses
// the Prometheus client.
func TestMetricsAddFewModules(t *testing.T) {
	t.Parallel()
	modules := func(args ...string) []string {
		args = append([]string{"list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}"}, args...)
		out, err := exec.CommandContext(t.Context(), "go", args...).Output()
		if err != nil {
			t.Fatal(err)
		}
		return slices.Compact(slices.Sorted(strings.FieldsSeq(string(out))))
	}
	base := modules("./core", "github.com/prometheus/client_golang/prometheus")
	added := slices.DeleteFunc(modules("-test", "./metrics"), func(m string) bool { return slices.Contains(base, m) })
	if want := []string{"github.com/clipperhouse/uax29/v2", "github.com/mattn/go-runewidth"}; !slices.Equal(added, want) {
		t.Errorf("package metrics adds the modules %q, want %q", added, want)
	}
}

func TestImportRules(t *testing.T) {
	t.Parallel()
	cases := []struct {
		pkg, path string
		test      bool
		want      bool
	}{
		{"core", "fmt", false, true},
		{"core", "testing", false, false},
		{"core", "testing/synctest", true, true},
		{"core", module + "/backend/memory", false, false},
		{"core", module + "/backend/memory", true, true},
		{"core", module + "/cli", true, false},
		{"core", "github.com/redis/go-redis/v9", false, false},
		{"core", "github.com/redis/go-redis/v9", true, false},
		{"backend/redis", "github.com/redis/go-redis/v9", false, true},
		{"backend/redis", "github.com/redis/go-redis/v99", false, false},
		{"backend/memory", module + "/backend/redis", false, false},
		{"backend/backendtest", "testing", false, true},
		{"cli", module + "/internal/testutil/proctest", false, false},
		{"cli", module + "/internal/testutil/proctest", true, true},
		{"test/sim", module + "/core", false, true},
	}
	for _, c := range cases {
		r, ok := ruleFor(c.pkg)
		if !ok {
			t.Errorf("no line for %s", c.pkg)
		}
		if got := r.allows(source{pkg: c.pkg, test: c.test}, c.path); got != c.want {
			t.Errorf("%s (test: %t) may import %s: %t, want %t", c.pkg, c.test, c.path, got, c.want)
		}
	}
	if _, ok := ruleFor("utils"); ok {
		t.Error("an unknown package has a rule")
	}
}

// TestBaseIsBelowTheEngine checks the two sides of internal. The engine uses only the packages in
// internal/base, which use nothing else of this module.
func TestBaseIsBelowTheEngine(t *testing.T) {
	t.Parallel()
	const base = "internal/base"
	for _, r := range rules() {
		for _, own := range r.own {
			if under(r.dir, base) && !under(own, base) || r.dir == "core" && !under(own, base, "core") {
				t.Errorf("%s may not import %s, which is outside %s", r.dir, own, base)
			}
		}
	}
}

// coreLayers lists the packages of the engine from the bottom up. ARCHITECTURE.md describes them.
func coreLayers() []string {
	return []string{
		"errs", "storetype", "simswitch", "clock", "format", "keyspace", "validate", // basics
		"cron", "schedule", "content", "jobtype", "admintype", // the data that users see
		"jobdef", "meta", "lane", "step", "semaphore", "assign", "dispatch", "plan", // decisions, without I/O
		"storeio", "records", "fleet", "duty", // store access
		"admission", "slots", // decides from the heartbeats, without I/O
		"eventloop", "report", "runnable", "failover", "finder", "feed", "liveoutput", "runner", "outbox", "pod", // a pod and its parts
		"taskindex", "authz", "audit", "census", "request", "lock", "migrate", // the work of clients
		"core", "admin", "clustertest",
	}
}

// TestCoreImportsRunOneWay checks that each package of the engine imports only the layers below it.
func TestCoreImportsRunOneWay(t *testing.T) {
	t.Parallel()
	layerOf := func(pkg string) int { return slices.Index(coreLayers(), path.Base(pkg)) }
	files, _ := sources(t)
	for _, s := range files {
		if !under(s.pkg, "core") || s.test {
			continue
		}
		if layerOf(s.pkg) < 0 {
			t.Errorf("%s: add the package to coreLayers", s.name)
		}
		for _, p := range s.imports(t) {
			if under(p, module+"/core") && layerOf(p) >= layerOf(s.pkg) {
				t.Errorf("%s: %s is not below %s", s.name, p, s.pkg)
			}
		}
	}
}
