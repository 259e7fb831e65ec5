package keyspace

import (
	"crypto/rand"
	"encoding/base32"
	"encoding/binary"
	"strings"
	"sync"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// NewID returns a globally unique ID: 80 random bits encoded as 16 letters and digits.
func NewID() string {
	var b [10]byte
	_, _ = rand.Read(b[:]) // never fails
	return strings.ToLower(base32.HexEncoding.EncodeToString(b[:]))
}

const taskIDDigits = "0123456789abcdefghijklmnopqrstuv"

//nolint:gochecknoglobals // constant encoding
var taskIDEncoding = base32.NewEncoding(taskIDDigits).WithPadding(base32.NoPadding)

// NewTaskID returns a unique ID of 24 characters. Newer IDs sort first, so the first page of a
// listing holds the newest tasks.
func NewTaskID(now clock.Micros) string {
	var b [15]byte
	binary.BigEndian.PutUint64(b[:], ^uint64(now)<<8)
	_, _ = rand.Read(b[7:]) // never fails
	return taskIDEncoding.EncodeToString(b[:])
}

// taskRun is the number of consecutive tasks that TaskIDs puts into one stripe. Much longer runs
// make pages of the due index short, because a read takes only a few entries from each stripe.
const taskRun = 16

// TaskIDs generates IDs like NewTaskID, but gives a few consecutive tasks of one millisecond the
// same stripe. A batch of tasks then touches fewer shards, each of which costs Redis several
// commands. The zero value is ready to use.
type TaskIDs struct {
	mu          sync.Mutex
	millisecond clock.Micros
	stripe      int
	left        int // tasks that stripe can still take
}

// Next returns an ID for a task whose record key starts with prefix.
func (g *TaskIDs) Next(prefix string, now clock.Micros) string {
	id := NewTaskID(now)
	stripe := g.nextStripe(StripeOf(prefix+id, DefaultStripes), now/clock.Millisecond)

	// Try the values of the last two characters, of which about 16 select the stripe.
	head := id[:len(id)-2]
	state := addToHash(addToHash(emptyHash, prefix), head)
	for i := range len(taskIDDigits) {
		for k := range len(taskIDDigits) {
			a, b := taskIDDigits[i:i+1], taskIDDigits[k:k+1]
			if int(Mix(addToHash(addToHash(state, a), b))%DefaultStripes) == stripe {
				return head + a + b
			}
		}
	}
	return id
}

func (g *TaskIDs) nextStripe(random int, millisecond clock.Micros) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.millisecond == 0 {
		g.stripe = random // short-lived clients must not all start with the same stripe
	}
	if g.left == 0 || millisecond != g.millisecond {
		g.stripe = (g.stripe + 1) % DefaultStripes
		g.left = taskRun
		g.millisecond = millisecond
	}
	g.left--
	return g.stripe
}
