package textfile

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
)

const text = "Zürich 😀\nUlm\n"

// saved returns the test text in the encodings and line endings that different programs use.
func saved() map[string]string {
	wide := func(mark, s string, high, low int) string { // a minimal UTF-16 encoder for the test text
		b := []byte(mark)
		for _, r := range s {
			units := []rune{r}
			if r > 0xffff {
				units = []rune{0xd83d, 0xde00}
			}
			for _, u := range units {
				pair := [2]byte{}
				pair[high], pair[low] = byte(u>>8), byte(u)
				b = append(b, pair[:]...)
			}
		}
		return string(b)
	}
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string]string{
		"utf-8":                   text,
		"utf-8 with a mark":       "\xef\xbb\xbf" + text,
		"windows":                 windows,
		"old mac":                 strings.ReplaceAll(text, "\n", "\r"),
		"joined, with two marks":  "\xef\xbb\xbfZürich 😀\n\xef\xbb\xbfUlm\n",
		"little utf-16 with mark": wide("\xff\xfe", windows, 1, 0),
		"big utf-16 with mark":    wide("\xfe\xff", windows, 0, 1),
	}
}

func TestReadAll(t *testing.T) {
	t.Parallel()
	for name, data := range saved() {
		got, err := ReadAll(iotest.OneByteReader(strings.NewReader(data)), 100)
		if err != nil || string(got) != text {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
	for _, data := range []string{"", "a", "{}"} {
		if got, err := ReadAll(strings.NewReader(data), 100); err != nil || string(got) != data {
			t.Errorf("%q: got %q, %v", data, got, err)
		}
	}
}

// TestLineEndingsAtBufferBoundaries moves each line ending across the ends of the reader's buffers.
func TestLineEndingsAtBufferBoundaries(t *testing.T) {
	t.Parallel()
	for shift := range 16 {
		first := strings.Repeat("x", shift)
		want := first + strings.Repeat("a\n\nb\nc\n", 3000)
		got, err := ReadAll(strings.NewReader(first+strings.Repeat("a\r\r\n\ufeffb\nc\r", 3000)), 1<<20)
		if err != nil || string(got) != want {
			t.Errorf("shift %d: got %d bytes, %v; want %d bytes", shift, len(got), err, len(want))
		}
		blank := first + strings.Repeat("\n", 20_000)
		if got, err := ReadAll(strings.NewReader(blank), 1<<20); err != nil || string(got) != blank {
			t.Errorf("shift %d: got %d bytes of empty lines, %v", shift, len(got), err)
		}
	}
}

func TestNoText(t *testing.T) {
	t.Parallel()
	const nul = " has a NUL character, as in UTF-32, in UTF-16 without a byte-order mark or in padding; save the file as UTF-8 without NUL characters"
	for data, want := range map[string]string{
		"Ulm\r\nZ\xfcrich\r\n":              "line 2 is not UTF-8; save the file as UTF-8",
		"\ufeffUlm\rZ\xfcrich":              "line 2 is not UTF-8; save the file as UTF-8",
		"Ulm\r\n\x1a":                       "line 2 ends with a DOS end-of-file character (Ctrl-Z); remove it",
		"Ulm\nBerlin\nB\x00o\x00n\x00n\x00": "line 3" + nul,
		"Ulm\n\x00\x00\x00":                 "line 2" + nul,
		"U\x00l\x00m\x00":                   "line 1" + nul,
		"\x00U\x00l\x00m":                   "line 1" + nul,
		"\xff\xfe\x00\x00U\x00\x00\x00":     "line 1" + nul,
		"\x00\x00\xfe\xff\x00\x00\x00U":     "line 1" + nul,
	} {
		if _, err := ReadAll(strings.NewReader(data), 100); err == nil || err.Error() != want {
			t.Errorf("%q: got %v, want %s", data, err, want)
		}
	}
}

func TestSecret(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "password")
	write := func(data string) {
		if err := os.WriteFile(file, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, data := range saved() {
		write(data)
		if got, err := Secret(file); err != nil || got != strings.TrimSuffix(text, "\n") {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
	write("\xef\xbb\xbf\r\n")
	if _, err := Secret(file); err == nil {
		t.Error("an empty password file was accepted")
	}
}

// TestKeyPair reads PEM files that have a byte-order mark, Windows line endings and a line of
// Latin-1 text.
func TestKeyPair(t *testing.T) {
	t.Parallel()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{SerialNumber: big.NewInt(1)}, &x509.Certificate{}, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	write := func(name, kind string, der []byte) string {
		lines := strings.ReplaceAll(string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})), "\n", "\r\n")
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte("\xef\xbb\xbf"+lines+"Z\xfcrich\r\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	if _, err := KeyPair(write("cert", "CERTIFICATE", cert), write("key", "PRIVATE KEY", secret)); err != nil {
		t.Error(err)
	}
}

func TestTooLarge(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "large")
	if err := os.WriteFile(file, []byte(strings.Repeat("x", 5000)), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, limit := range []int64{1000, 4999} { // 1000 fails on the file size; 4999 fails on the bytes read
		_, err := ReadFile(file, limit)
		if large, ok := errors.AsType[*TooLargeError](err); !ok || large.Limit != limit {
			t.Errorf("limit %d: got %v", limit, err)
		}
	}
	if got, err := ReadFile(file, 5000); err != nil || len(got) != 5000 {
		t.Errorf("at the limit: %d bytes, %v", len(got), err)
	}
}
