package keyspace

import (
	"crypto/rand"
	"encoding/base32"
	"encoding/binary"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// NewID returns a globally unique ID: 80 random bits encoded as 16 letters and digits.
func NewID() string {
	var b [10]byte
	_, _ = rand.Read(b[:]) // never fails
	return strings.ToLower(base32.HexEncoding.EncodeToString(b[:]))
}

//nolint:gochecknoglobals // constant encoding
var taskIDEncoding = base32.NewEncoding("0123456789abcdefghijklmnopqrstuv").WithPadding(base32.NoPadding)

// NewTaskID returns a unique ID of 24 characters. Newer IDs sort first, so the first page of a
// listing holds the newest tasks.
func NewTaskID(now clock.Micros) string {
	var b [15]byte
	binary.BigEndian.PutUint64(b[:], ^uint64(now)<<8) //nolint:gosec // 56 bits of time
	_, _ = rand.Read(b[7:])                           // never fails
	return taskIDEncoding.EncodeToString(b[:])
}
