package storage

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

const testPage = 4096

// populatedDB creates a directory with entries of various sizes and deletes some of them again. It
// returns the directory and its content.
func populatedDB(t testing.TB, entries uint64) (dir, content string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "data")
	d := mustOpen(t, dir)
	rnd := rand.New(rand.NewPCG(1, entries))
	if err := errors.Join(d.SetCluster("c"), d.StableStore().SetUint64([]byte(keyTerm), 5),
		d.StableStore().SetUint64([]byte("LastVoteTerm"), 5), d.StableStore().Set([]byte("LastVoteCand"), []byte("somebody"))); err != nil {
		t.Fatal(err)
	}
	for i := uint64(1); i <= entries; {
		var logs []*hraft.Log
		for range 1 + rnd.IntN(100) {
			size := rnd.IntN(300)
			if rnd.IntN(20) == 0 {
				size = rnd.IntN(30000)
			}
			data := make([]byte, size)
			for j := range data {
				data[j] = byte(rnd.Uint32())
			}
			logs = append(logs, &hraft.Log{Index: i, Term: 1 + i/100, Data: data})
			i++
		}
		if err := d.LogStore().StoreLogs(logs); err != nil {
			t.Fatal(err)
		}
	}
	last, err := d.LogStore().LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	if err := d.LogStore().DeleteRange(last-last/10, last); err != nil {
		t.Fatal(err)
	}
	mustClose(t, d)
	d = mustOpen(t, dir)
	defer mustClose(t, d)
	return dir, contentOf(t, d)
}

// contentOf returns the log, the term and the vote as text.
func contentOf(t testing.TB, d *Disk) string {
	t.Helper()
	var b bytes.Buffer
	first, e1 := d.LogStore().FirstIndex()
	last, e2 := d.LogStore().LastIndex()
	term, e3 := d.StableStore().GetUint64([]byte(keyTerm))
	vote, e4 := d.StableStore().Get([]byte("LastVoteCand"))
	if err := errors.Join(e1, e2, e3, e4); err != nil {
		t.Fatal(err)
	}
	fmt.Fprintln(&b, first, last, term, string(vote))
	for i := first; i <= last; i++ {
		var log hraft.Log
		if err := d.LogStore().GetLog(i, &log); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&b, "%d %d %d %x %x\n", log.Index, log.Term, log.Type, log.Data, log.Extensions)
	}
	return b.String()
}

// opens reports whether Open accepts the directory. An accepted directory must have the given
// content, and a refusal must report corruption.
func opens(t *testing.T, dir, what, content string) bool {
	t.Helper()
	d, err := Open(dir, time.Minute, func(err error) { t.Errorf("%s: fatal: %v", what, err) }, discardLogger())
	if err != nil {
		if !errors.Is(err, errDBCorrupt) && !errors.Is(err, errNoUsableSnapshot) {
			t.Errorf("%s: refused for another reason: %v", what, err)
		}
		return false
	}
	if got := contentOf(t, d); got != content {
		t.Errorf("%s: another content is read", what)
	}
	mustClose(t, d)
	return true
}

// Corruption in raft.db is either detected or confined to unused space. It never crashes the
// process or changes the data that is read.
func TestRelease_CorruptPages(t *testing.T) {
	dir, content := populatedDB(t, 120)
	name := filepath.Join(dir, dbName)
	whole, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	member, err := os.ReadFile(filepath.Join(dir, memberName))
	if err != nil {
		t.Fatal(err)
	}
	const seed = 1
	rnd := rand.New(rand.NewPCG(seed, 0))
	var refusals, survivals int
	try := func(what string, corrupt func(b []byte) []byte) bool {
		// Use a new file for each attempt, because bbolt memory-maps it.
		dir := filepath.Join(t.TempDir(), "data")
		if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, memberName), member, 0o600),
			os.WriteFile(filepath.Join(dir, dbName), corrupt(bytes.Clone(whole)), 0o600)); err != nil {
			t.Fatal(err)
		}
		if !opens(t, dir, fmt.Sprintf("seed %d: %s", seed, what), content) {
			refusals++
			return false
		}
		survivals++
		_ = os.RemoveAll(dir)
		return true
	}
	if !try("nothing", func(b []byte) []byte { return b }) {
		t.Fatal("a whole file was refused")
	}
	pages := len(whole) / testPage
	for i := range pages {
		at := i * testPage
		try(fmt.Sprintf("zeros in page %d", i), func(b []byte) []byte {
			clear(b[at : at+testPage])
			return b
		})
		try(fmt.Sprintf("another page in page %d", i), func(b []byte) []byte {
			other := rnd.IntN(pages) * testPage
			copy(b[at:at+testPage], whole[other:])
			return b
		})
		try(fmt.Sprintf("noise in page %d", i), func(b []byte) []byte {
			for j := at; j < at+testPage; j++ {
				b[j] = byte(rnd.Uint32())
			}
			return b
		})
		for range 3 {
			bit := rnd.IntN(8 * testPage)
			if rnd.IntN(2) == 0 {
				bit = rnd.IntN(8 * 200) // target the page and element headers
			}
			try(fmt.Sprintf("bit %d of page %d", bit, i), func(b []byte) []byte {
				b[at+bit/8] ^= 1 << (bit % 8)
				return b
			})
		}
	}
	for _, length := range []int{0, 1, 16, 80, testPage, 2*testPage - 1, 3 * testPage, len(whole) / 2} {
		if try(fmt.Sprintf("cut to %d", length), func(b []byte) []byte { return b[:length] }) {
			t.Errorf("a file cut to %d bytes was taken", length)
		}
	}
	t.Logf("seed %d: %d refused, %d survived of %d pages", seed, refusals, survivals, pages)
	if refusals < pages || survivals == 0 {
		t.Error("too few corruptions were detected, or none was harmless")
	}
}

// No bit flip in the page that holds the vote may change the data undetected, because a member that
// loses its vote could vote twice.
func TestRelease_VotePageBitFlips(t *testing.T) {
	proctest.SkipIfShort(t, "opens thousands of databases")
	dir, content := populatedDB(t, 1)
	name := filepath.Join(dir, dbName)
	whole, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	refused := 0
	for page := 2 * testPage; page < len(whole); page += testPage {
		if !bytes.Contains(whole[page:page+testPage], []byte("LastVoteCand")) {
			continue
		}
		for bit := range 8 * 256 {
			b := bytes.Clone(whole)
			b[page+bit/8] ^= 1 << (bit % 8)
			if err := os.WriteFile(name, b, 0o600); err != nil {
				t.Fatal(err)
			}
			if !opens(t, dir, fmt.Sprintf("bit %d of page %d", bit, page/testPage), content) {
				refused++
			}
		}
	}
	if refused < 8*16 {
		t.Errorf("only %d were refused", refused)
	}
}

// Every bit flip in a meta page must be detected. bbolt itself would silently roll back one
// transaction.
func TestMetaPageBitFlips(t *testing.T) {
	dir, _ := populatedDB(t, 50)
	whole, err := os.ReadFile(filepath.Join(dir, dbName))
	if err != nil {
		t.Fatal(err)
	}
	found := func(_, _ []byte, _ int) {}
	if err := checkPages(bytes.NewReader(whole), int64(len(whole)), found); err != nil {
		t.Fatal(err)
	}
	for _, page := range []int{0, testPage} {
		for bit := 8 * pageHeader; bit < 8*(pageHeader+boltMeta); bit++ {
			b := bytes.Clone(whole)
			b[page+bit/8] ^= 1 << (bit % 8)
			if err := checkPages(bytes.NewReader(b), int64(len(b)), found); !errors.Is(err, errDBCorrupt) {
				t.Errorf("bit %d of page %d: %v", bit, page/testPage, err)
			}
		}
	}
}

// The page check finds the same entries as bbolt.
func TestPageCheckReportsEntrySizes(t *testing.T) {
	dir, _ := populatedDB(t, 3000)
	d := mustOpen(t, dir)
	total, entries := logBytes(t, d)
	var found int64
	for _, size := range d.logSize.sizes {
		found += int64(size)
	}
	if found < total*9/10 || found > total*11/10 || len(d.logSize.sizes) != entries {
		t.Errorf("%d bytes in %d entries were found, not %d in %d", found, len(d.logSize.sizes), total, entries)
	}
}

// For any input, the page check terminates and reports no more data than the input contains.
func FuzzPages(f *testing.F) {
	dir, _ := populatedDB(f, 20)
	whole, err := os.ReadFile(filepath.Join(dir, dbName))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(whole, 0, uint64(0))
	f.Add(whole[:2*testPage], 5, uint64(3))
	f.Add([]byte{}, 0, uint64(0))
	f.Fuzz(func(t *testing.T, b []byte, at int, value uint64) {
		b = bytes.Clone(b)
		for i := 0; i < 8 && at >= 0 && at < len(b)-i; i++ {
			b[at+i] = byte(value >> (8 * i))
		}
		var keys int
		err := checkPages(bytes.NewReader(b), int64(len(b)), func(_, _ []byte, size int) { keys += size })
		if err != nil && !errors.Is(err, errDBCorrupt) {
			t.Errorf("not a damage: %v", err)
		}
		if keys > len(b) {
			t.Errorf("%d bytes of values in %d", keys, len(b))
		}
	})
}

// BenchmarkDiskOpen opens a directory with a 64 MiB log.
func BenchmarkDiskOpen(b *testing.B) {
	for _, size := range []int{1 << 10, 16 << 10, 256 << 10} {
		b.Run(fmt.Sprintf("entries of %d KiB", size>>10), func(b *testing.B) {
			dir := b.TempDir()
			d := mustOpen(b, dir)
			if err := d.StableStore().SetUint64([]byte(keyTerm), 1); err != nil {
				b.Fatal(err)
			}
			var logs []*hraft.Log
			for i := range 64 << 20 / size {
				logs = append(logs, &hraft.Log{Index: uint64(i + 1), Term: 1, Data: make([]byte, size)})
				if len(logs) == 4<<20/size {
					if err := d.LogStore().StoreLogs(logs); err != nil {
						b.Fatal(err)
					}
					logs = nil
				}
			}
			mustClose(b, d)
			for b.Loop() {
				mustClose(b, mustOpen(b, dir))
			}
		})
	}
}
