package redis_test

import (
	"context"
	"fmt"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/redis"
)

// This example opens a store with the address and credentials of the program's own client.
//
//nolint:testableexamples // the example needs a Redis server
func ExampleFromClient() {
	ctx := context.Background()
	client := goredis.NewClient(&goredis.Options{Addr: "redis.example:6379", Username: "shop", Password: "secret"})
	defer client.Close()
	var hooks []goredis.Hook // the hooks that the program adds to its own client

	settings, err := redis.FromClient(client)
	if err != nil {
		fmt.Println(err)
		return
	}
	settings.Instrument = func(c *goredis.Client) {
		for _, hook := range hooks {
			c.AddHook(hook)
		}
	}
	store, err := redis.New(ctx, settings)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(store.Close())
}
