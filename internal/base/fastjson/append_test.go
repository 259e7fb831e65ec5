package fastjson

import (
	"encoding/json"
	"math/rand"
	"testing"
	"testing/quick"
	"unicode/utf8"
)

func TestAppendString(t *testing.T) {
	same := func(s string) bool {
		var got, want string
		reference, err := json.Marshal(s)
		if err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal(reference, &want); err != nil {
			t.Fatal(err)
		}
		b := AppendString(nil, s)
		if err := json.Unmarshal(b, &got); err != nil || got != want || !utf8.Valid(b) {
			t.Errorf("%q is written as %s: %q, %v; want %q", s, b, got, err, want)
			return false
		}
		d := Decode(b)
		if back := d.Text(); back != want || d.err != nil {
			t.Errorf("%s is read as %q, %v; want %q", b, back, d.err, want)
			return false
		}
		return true
	}
	for c := range 256 {
		same(string([]byte{'a', byte(c), 'z'}))
	}
	if err := quick.Check(func(b []byte) bool { return same(string(b)) }, &quick.Config{Rand: rand.New(rand.NewSource(1))}); err != nil {
		t.Error(err)
	}
}

func TestAppendStringKeepsTheStoredBytes(t *testing.T) {
	got := string(AppendString(nil, "\b\f\n\r\t\"\\/<&>\u2028\xff\x7f"))
	if want := `"\u0008\u000c\n\r\t\"\\/<&>` + "\u2028\ufffd\x7f\""; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAppendThousandths(t *testing.T) {
	for m, want := range map[int64]string{
		0: "0", 1: "0.001", 20: "0.02", 300: "0.3", 999: "0.999", 1000: "1", 1767225600000120: "1767225600000.12", -1: "-0.001", -1500: "-1.5",
	} {
		got := string(AppendThousandths(nil, m))
		d := Decode([]byte(got))
		if back := d.Thousandths(1 << 60); got != want || back != m || d.err != nil {
			t.Errorf("%d is written as %s, want %s, and read as %d, %v", m, got, want, back, d.err)
		}
	}
}
