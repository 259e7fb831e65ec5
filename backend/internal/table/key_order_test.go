package table

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

// An orderTest holds an order and the keys that it should contain.
type orderTest struct {
	order
	ids  map[string]id
	keys []string
}

// newOrderTest returns an orderTest with n keys, which are multiples of 4 inserted in ascending
// order.
func newOrderTest(n int) *orderTest {
	o := &orderTest{records: new(records), ids: make(map[string]id)}
	for i := range n {
		o.add(4 * (i + 1))
	}
	return o
}

func (o *orderTest) add(n int) {
	key := fmt.Sprintf("%05d", n)
	i := o.records.alloc()
	o.records.setHead(o.records.at(i), key, nil)
	o.insert(i, key)
	o.ids[key] = i
	at, _ := slices.BinarySearch(o.keys, key)
	o.keys = slices.Insert(o.keys, at, key)
}

func (o *orderTest) drop(at int) {
	key := o.keys[at]
	o.remove(key)
	o.records.drop(o.ids[key])
	delete(o.ids, key)
	o.keys = slices.Delete(o.keys, at, at+1)
}

// check verifies that every chunk is non-empty and holds only keys in its range, and that the
// chunks together hold all keys in order.
func (o *orderTest) check() error {
	var keys []string
	for c := range o.chunks {
		if len(o.chunks[c].ids) == 0 || len(o.chunks[c].ids) > chunkSize {
			return fmt.Errorf("chunk %d of %d has %d keys", c, len(o.chunks), len(o.chunks[c].ids))
		}
		for _, i := range o.chunks[c].ids {
			key := string(o.records.key(i))
			if c > 0 && key < o.chunks[c].from || c+1 < len(o.chunks) && key >= o.chunks[c+1].from {
				return fmt.Errorf("key %s does not belong into chunk %d", key, c)
			}
			keys = append(keys, key)
		}
	}
	if !slices.Equal(keys, o.keys) {
		return fmt.Errorf("%d keys, not as they should be", len(keys))
	}
	return nil
}

// TestOrderSplitsAtEveryPosition inserts a key at each position of a full chunk. It tests both a
// single chunk and the first of two chunks.
func TestOrderSplitsAtEveryPosition(t *testing.T) {
	t.Parallel()
	for _, n := range []int{chunkSize, chunkSize + 1} {
		for at := range chunkSize + 1 {
			o := newOrderTest(n)
			for i := 0; len(o.chunks[0].ids) < chunkSize; i++ {
				o.add(4*i + 2)
			}
			number := 1 << 15
			if at < len(o.keys) {
				number = o.number(t, at) - 1
			}
			o.add(number)
			if err := o.check(); err != nil {
				t.Fatalf("%d keys, and one more at %d: %v", n, at, err)
			}
		}
	}
}

// number returns the number encoded in the key at index at.
func (o *orderTest) number(t *testing.T, at int) int {
	t.Helper()
	n, err := strconv.Atoi(o.keys[at])
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestOrderAtRandom(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(3, 3))
	o := newOrderTest(3000)
	for round := range 20_000 {
		number := rnd.IntN(10_000)
		grows := round/5000%2 > 0 // alternate between shrinking to a few dozen keys and growing
		switch at, found := slices.BinarySearch(o.keys, fmt.Sprintf("%05d", number)); {
		case found:
			o.drop(at)
		case grows:
			o.add(number)
		case at < len(o.keys):
			o.drop(at)
		}
		if round%97 == 0 {
			if err := o.check(); err != nil {
				t.Fatalf("round %d: %v", round, err)
			}
		}
	}
}
