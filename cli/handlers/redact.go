package handlers

import (
	"io"
	"strings"
	"sync"

	"github.com/belfry-io/belfry/internal/termtext"
)

// redacted is the text that replaces a secret.
const redacted = "***"

// maxHeld limits the output that a redactor buffers while only hidden bytes follow the start of a
// secret. At the limit, that start is masked if it is substantial, and is released otherwise.
const maxHeld = 16 << 10

// isSubstantial reports whether the first n bytes of secret are too many to be a coincidence.
func isSubstantial(n int, secret string) bool { return n >= 4 && 2*n >= len(secret) }

// A redactor is a writer that masks secrets, including secrets that are split across writes or by
// escape sequences. It buffers any trailing bytes that could be the start of a secret, so the caller
// must call Close to flush them.
type redactor struct {
	to     io.Writer
	first  *secretIndex
	masker *rewriteMasker // receives the output if there are secrets

	mu      sync.Mutex
	scanner termtext.Scanner
	held    []byte
	hidden  []bool // for each held byte, whether a terminal does not display it

	// The numbers of upcoming bytes that belong to a secret that is already masked. The hidden bytes in
	// a split secret are kept, so that the colors of the following text stay correct.
	covered, coveredSplit int
}

// A secretIndex lists secrets by their first byte.
type secretIndex [256][]string

func newRedactor(to io.Writer, secrets []string) *redactor {
	r := &redactor{to: to, first: new(secretIndex)}
	for _, s := range secrets {
		r.first[s[0]] = append(r.first[s[0]], s)
	}
	if len(secrets) > 0 {
		r.masker = newRewriteMasker(to, r.first)
	}
	return r
}

func (r *redactor) Write(p []byte) (int, error) {
	if r.masker == nil {
		return r.to.Write(p)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.held = append(r.held, p...)
	for _, b := range p {
		inSequence := r.scanner.Next(b) != termtext.Text
		r.hidden = append(r.hidden, inSequence || isSilent(b))
	}
	return len(p), r.flush(false)
}

// isSilent reports whether b is a control character that neither prints nor moves the cursor.
func isSilent(b byte) bool { return b < '\b' || '\r' < b && b < ' ' || b == 0x7f }

// Close flushes the buffered bytes.
func (r *redactor) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.flush(true)
}

func (r *redactor) flush(last bool) error { //nolint:revive // last marks the end of the input
	out := make([]byte, 0, len(r.held))
	i := 0
	for ; i < len(r.held); i++ {
		n, more := r.first.matchPrefix(r.held[i:])
		split, moreSplit := r.matchSplit(i)
		if (more || moreSplit) && !last {
			break
		}
		switch {
		case r.covered > 0, r.coveredSplit > 0 && !r.hidden[i]: // overlapping secrets share one mask
		case n > 0 || split > 0:
			out = append(out, redacted...)
		default:
			out = append(out, r.held[i])
		}
		r.covered = max(r.covered, n, 1) - 1
		r.coveredSplit = max(r.coveredSplit, split, 1) - 1
	}
	r.held = append(r.held[:0], r.held[i:]...)
	r.hidden = append(r.hidden[:0], r.hidden[i:]...)
	if len(out) == 0 {
		return nil
	}
	_, err := r.masker.Write(out)
	return err
}

// matchPrefix returns the length of the longest secret that is a prefix of b. The more result
// reports whether b is itself a prefix of a longer secret.
func (x *secretIndex) matchPrefix(b []byte) (n int, more bool) {
	for _, s := range x[b[0]] {
		if len(s) <= len(b) && string(b[:len(s)]) == s {
			n = max(n, len(s))
		}
		more = more || len(b) < len(s) && s[:len(b)] == string(b)
	}
	return n, more
}

// matchSplit is like matchPrefix for the held bytes from start on, but it skips hidden bytes. The
// length includes the skipped bytes.
func (r *redactor) matchSplit(start int) (n int, more bool) {
	if r.hidden[start] {
		return 0, false
	}
	for _, s := range r.first[r.held[start]] {
		end := start
		matched := 0
		for ; end < len(r.held) && matched < len(s) && end-start-matched < maxHeld; end++ {
			if r.hidden[end] {
				continue
			}
			if r.held[end] != s[matched] {
				break
			}
			matched++
		}
		atLimit := end-start-matched == maxHeld
		switch {
		case matched == len(s), atLimit && isSubstantial(matched, s):
			n = max(n, end-start)
		case atLimit:
			r.masker.checkAll = true // the rest of the secret may still follow
		case end == len(r.held):
			more = true
		}
	}
	return n, more
}

// redactError masks secrets in the message of err. The result wraps err, so errors.Is and errors.As
// still work.
func redactError(err error, secrets []string) error {
	if err == nil || len(secrets) == 0 {
		return err
	}
	var text strings.Builder
	r := newRedactor(&text, secrets)
	_, _ = r.Write([]byte(err.Error())) // writes to a strings.Builder never fail
	_ = r.Close()
	return &redactedError{text.String(), err}
}

type redactedError struct {
	text string
	err  error
}

func (e *redactedError) Error() string { return e.text }
func (e *redactedError) Unwrap() error { return e.err }
