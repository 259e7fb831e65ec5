package codec

import (
	"errors"
	"testing"

	"github.com/belfry-io/belfry/core"
)

func TestNewerEntryFormatIsDetected(t *testing.T) {
	t.Parallel()
	for _, data := range [][]byte{AppendEntry(nil, LastKind+1, 1, nil), {EntryFormat + 1, 1, 1, 1, 1, 1, 1}} {
		if _, _, _, err := DecodeEntry(data); !errors.Is(err, core.ErrFormat) {
			t.Errorf("%x: %v", data, err)
		}
	}
}

func TestEntryIsAppended(t *testing.T) {
	t.Parallel()
	b := AppendEntry([]byte("before"), KindBootstrap, 5, []byte("body"))
	k, clock, body, err := DecodeEntry(b[len("before"):])
	if string(b[:6]) != "before" || k != KindBootstrap || clock != 5 || string(body) != "body" || err != nil {
		t.Errorf("%q became %v %d %q, error %v", b, k, clock, body, err)
	}
}

func TestEntryClockIsClamped(t *testing.T) {
	t.Parallel()
	for clock, want := range map[int64]int64{-5: 0, 7: 7, 1<<63 - 1: MaxClock} {
		if _, got, _, err := DecodeEntry(AppendEntry(nil, KindVerify, clock, nil)); err != nil || got != want {
			t.Errorf("clock %d became %d, error %v", clock, got, err)
		}
	}
}
