// Problems stores open problems in Redis. Its arguments are the backend URL and the problems as JSON.
// The tests build it with the packages of a release.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"

	"github.com/belfry-io/belfry/backend/redis"
	"github.com/belfry-io/belfry/core"
)

func main() {
	if err := run(context.Background(), os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, url, text string) error {
	var problems []core.OpenProblem
	if err := json.Unmarshal([]byte(text), &problems); err != nil {
		return err
	}
	store, err := redis.Open(ctx, url)
	if err != nil {
		return err
	}
	defer store.Close()
	s, err := core.New(store, nil)
	if err != nil {
		return err
	}
	return s.SetOpenProblems(ctx, problems)
}
