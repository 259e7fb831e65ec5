package faultstore_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// The shard with the records of the groups goes down, and the rest of the store keeps working.
func Example() {
	var down atomic.Bool
	store := faultstore.Wrap(memory.New(), faultstore.Rule{
		Methods: faultstore.Get | faultstore.Apply,
		While:   &down,
		If:      faultstore.KeyPrefix("group/"),
		Refuse:  errors.New("the shard is down"),
	})
	defer store.Close()

	down.Store(true)
	for _, key := range []string{"job/a", "group/a"} {
		_, err := store.Get(context.Background(), core.GetQuery{Keys: []string{key}})
		fmt.Println(key, err)
	}
	// Output:
	// job/a <nil>
	// group/a the shard is down
}
