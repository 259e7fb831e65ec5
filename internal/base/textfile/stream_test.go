package textfile

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"
)

func TestStreamAgreesWithReadAll(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 3000 {
		fault := []string{"", "\x00", "\xe9"}[i%3]
		pieces := []string{"a", "é", "😀", "\r", "\n", "\ufeff", "\x1a", fault}
		input := []byte("ab")
		for range random.IntN(12) {
			input = append(input, pieces[random.IntN(len(pieces))]...)
		}
		want, wantErr := ReadAll(bytes.NewReader(input), 100)
		got, err := io.ReadAll(Stream(iotest.OneByteReader(bytes.NewReader(input)), 100))
		if !reflect.DeepEqual(err, wantErr) || err == nil && !bytes.Equal(got, want) {
			t.Fatalf("%q: got %q, %v; want %q, %v", input, got, err, want, wantErr)
		}
	}
}

func TestStreamLimit(t *testing.T) {
	t.Parallel()
	for limit, want := range map[int64]bool{4: true, 5: false} {
		_, err := io.ReadAll(Stream(strings.NewReader("12345"), limit))
		if got := errors.As(err, new(*TooLargeError)); got != want {
			t.Errorf("limit %d: got %v", limit, err)
		}
	}
}
