package step

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core/internal/clock"
)

var games = flag.Uint64("games", 600, "number of random move sequences in TestStepProperties")

// TestStepProperties applies seeded random sequences of moves to one record. The moves include
// steps on stale copies, skewed clocks, crashed and stalled pods, lost completions, administrative
// requests and clock jumps of weeks. An invariantChecker and an oracle check every step.
func TestStepProperties(t *testing.T) {
	for seed := uint64(1); seed <= *games; seed++ {
		if err := tryMoves(seed); err != nil {
			t.Fatal(err)
		}
	}
}

// tryMoves runs the move sequence for a seed. If the sequence fails, the error contains the
// shortest failing sequence that was found.
func tryMoves(seed uint64) error {
	moves := randomMoves(seed)
	if _, err := play(moves, gameTime); err == nil {
		return nil
	}
	moves = shorten(moves)
	trace, err := play(moves, gameTime)
	return fmt.Errorf("seed %d: %w\nafter %d moves: %v\n%s", seed, err, len(moves), moves, strings.Join(trace, "\n"))
}

// gameTime is the simulated time budget of one move sequence. It is long enough to produce more
// fire times than one step can decide.
const gameTime = 40 * clock.Day

func randomMoves(seed uint64) []testMove {
	r := rand.New(rand.NewPCG(seed, 17))
	moves := make([]testMove, 20+r.IntN(300))
	for i := range moves {
		moves[i] = testMove{byte(r.Uint32()), byte(r.Uint32()), byte(r.Uint32())}
	}
	return moves
}

// shorten shrinks a failing sequence by removing moves for as long as it still fails.
func shorten(moves []testMove) []testMove {
	for size := len(moves) / 2; size > 0; size /= 2 {
		for i := 0; i+size <= len(moves); {
			less := slices.Delete(slices.Clone(moves), i, i+size)
			if _, err := play(less, gameTime); err != nil {
				moves = less
				continue
			}
			i += size
		}
	}
	return moves
}

// FuzzStep searches for move sequences that violate an invariant.
func FuzzStep(f *testing.F) {
	for seed := range uint64(4) {
		var b []byte
		for _, m := range randomMoves(seed)[:20] {
			b = append(b, m[:]...)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) > 3*400 {
			return
		}
		if trace, err := play(movesOf(b), clock.Day); err != nil {
			t.Fatalf("%v\n%s", err, strings.Join(trace, "\n"))
		}
	})
}
