package step

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"reflect"
	"slices"
	"testing"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/jobtype"
)

// checkCompact checks that a state reads the same from both encodings, whether its progress is stored
// in fields or in the tail.
func checkCompact(t *testing.T, st State) {
	t.Helper()
	for _, fires := range []uint64{st.Counts.Fires, 1} {
		st.Counts.Fires = fires
		text := appendJSONState(nil, &st)
		want, wantErr := DecodeState(text)
		want.Compact = true
		got, err := DecodeState(appendCompactState([]byte("other"), &st)[len("other"):])
		if err := errors.Join(wantErr, err); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%v\n got %+v\nwant %+v", err, got, want)
		}
		if !slices.Equal(appendJSONState(nil, &st), text) {
			t.Errorf("encoding has modified %s", text)
		}
	}
}

// goldenCompact returns a state and its compact form, which must not change.
func goldenCompact() (State, []byte) {
	st, _ := golden()
	st.Compact = true
	st.Epoch, st.Lane, st.Place = "2026-01-01-SJ3SU4KQEAODKLTC", "mail", Place{1767225600000000, 1767225600000001, placeTimed}
	st.SpecRev, st.Backfills, st.Chain = 1767225600000000, nil, nil
	st.Runs[0].Origin, st.Runs[0].Uncounted = nil, 1
	st.Runs[0].PastAttempts = []PastAttempt{{2, jobtype.Lost, "rjul45ih0r0bghdr", 1767225600000001, 1767225600000002, 1767225600000003, "error", "output"}}
	st.streak = streakMark{Streak{2, 1767225600000000, true}, 3, 4} // unkeyed, so that a new field fails to compile
	b, _ := hex.DecodeString("b1ff808082e288d2a30636db4dbafb4d7ed35f92277494e0a40400e0ca4c544308086d61696cb502046131046132f5120672756e06616e" +
		"6ee807fd0202ff0a0e06818082e288d2a306ff10123a0ed420fe0608047d02ffff83af5f040206ff0a73372e3432f601900390ddc40910" +
		"7265706c61636564f702040aff20ae3ba5e398a1d2bd1b82176b0204060f0a6572726f720c6f757470757480897a1880897af70a060318" +
		"2e80ade204c0f0aee204bf0204ed0406047337fd80ade204c09a0c80bd83140f0c22cb80ade20408c60480ade204310a007b2266223a31" +
		"2c2272223a302c226d223a312c22776879223a22627920616e6e3a205c2266726f73745c22203cc3a93e222c2273696e6365223a313736" +
		"373232353630303030303030312c22756e74696c223a313736373232353630303030303030322c226d61223a3137363732323536303030" +
		"30303030362c226f76223a313736373232353630303030303030382c2268223a227338222c226e223a5b5d2c226c61746572223a7b2278" +
		"223a5b312c20227d225d7d7d07350772")
	return st, b
}

func TestCompactGolden(t *testing.T) {
	st, want := goldenCompact()
	if got := EncodeState(&st); !slices.Equal(got, want) {
		t.Errorf("the encoding has changed to %x", got)
	}
	if got, err := DecodeState(want); err != nil || !reflect.DeepEqual(got, st) {
		t.Errorf("%v\n got %+v\nwant %+v", err, got, st)
	}
}

func withChecksum(b []byte) []byte {
	return binary.LittleEndian.AppendUint32(slices.Clone(b), crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
}

func TestCompactCorruption(t *testing.T) {
	_, compact := goldenCompact()
	for _, prefix := range []string{"", runningPrefix} {
		whole := append([]byte(prefix), compact...)
		for bit := range 8 * len(whole) {
			flipped := slices.Clone(whole)
			flipped[bit/8] ^= 1 << (bit % 8)
			// Without an intact prefix and first byte, the state can look like JSON of a newer format.
			mayLookNewer := prefix != "" && bit/8 <= len(prefix)
			for _, b := range [][]byte{flipped, whole[:bit/8]} {
				if _, err := DecodeState(b); err == nil || errors.Is(err, errs.ErrFormat) && !mayLookNewer {
					t.Errorf("%x is not reported as corrupt: %v", b, err)
				}
			}
		}
	}
	if _, err := DecodeState(withChecksum([]byte{0xB2})); !errors.Is(err, errs.ErrFormat) {
		t.Errorf("a newer version: %v", err)
	}
}

func FuzzDecodeCompactState(f *testing.F) {
	st, _ := goldenCompact()
	for _, st := range []State{st, {Format: 1}, {Format: 1, Runs: st.Runs, Recent: st.Recent, Counts: st.Counts}} {
		b := appendCompactState(nil, &st)
		f.Add(b[:len(b)-crc32.Size])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		st, err := decodeCompactState(withChecksum(b))
		if err != nil {
			return
		}
		if again, err := DecodeState(appendCompactState(nil, &st)); err != nil || !reflect.DeepEqual(again, st) {
			t.Fatalf("%x\nbecame %+v\n  then %+v, %v", b, st, again, err)
		}
		if _, err := DecodeState(appendJSONState(nil, &st)); err != nil {
			t.Fatalf("%x cannot be converted to JSON: %v", b, err)
		}
	})
}
