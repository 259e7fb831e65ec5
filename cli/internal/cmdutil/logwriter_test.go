package cmdutil

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestLogIsWrittenImmediately checks that Write is synchronous while the log is being read, so that
// a crash does not lose the last line.
func TestLogIsWrittenImmediately(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		w := newLogWriter(&out)
		fmt.Fprintln(w, "one")
		if got := out.String(); got != "one\n" {
			t.Errorf("got %q", got)
		}
		w.close()
	})
}

// TestLogWithoutReader overflows the buffer while the reader is stalled, and then resumes reading.
func TestLogWithoutReader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r, pipe := io.Pipe()
		env := &Env{Stderr: pipe}
		env.UseNonBlockingLog()
		log := env.reportDroppedLines(slog.New(slog.NewTextHandler(env.Stderr, nil)))
		began := time.Now()
		const lines, length = 50, 100_000
		for range lines {
			log.Info("long", slog.String("text", strings.Repeat("x", length)))
		}
		if took := time.Since(began); took > logWriteTimeout {
			t.Errorf("a stalled log reader blocked the writer for %v", took)
		}
		read := make(chan string)
		go func() {
			text, err := io.ReadAll(r)
			if err != nil {
				t.Error(err)
			}
			read <- string(text)
		}()
		synctest.Wait()
		log.Info("read again")
		env.log.close()
		if err := pipe.Close(); err != nil {
			t.Error(err)
		}
		text := <-read
		kept := strings.Count(text, "xxx\n") // each long line ends with this
		if want := fmt.Sprintf("lines=%d\n", lines-kept); kept < logBufferSize/length || kept == lines || !strings.Contains(text, want) || !strings.Contains(text, "read again") {
			t.Errorf("%d of %d lines were kept, and the log ends with %q, without %q", kept, lines, text[max(0, len(text)-500):], want)
		}
	})
}

// TestStalledLogDoesNotBlockClose checks that close times out if the reader is stalled.
func TestStalledLogDoesNotBlockClose(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r, pipe := io.Pipe()
		w := newLogWriter(pipe)
		fmt.Fprintln(w, "unread")
		began := time.Now()
		w.close()
		if took := time.Since(began); took > logFlushTimeout {
			t.Errorf("close took %v", took)
		}
		_ = r.Close() // unblock the writer goroutine
	})
}
