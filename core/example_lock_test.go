package core_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
)

func ExampleScheduler_Lock() {
	ctx := context.Background()
	store := memory.New()
	defer store.Close()
	s, err := core.New(store, nil)
	if err != nil {
		log.Panic(err)
	}

	lock, err := s.Lock(ctx, "migration")
	if err != nil {
		log.Panic(err)
	}
	// Do the protected work under lock.Context(), and pass lock.Token() to other systems as a
	// fencing token.
	_, err = s.TryLock(ctx, "migration")
	fmt.Println("already locked:", errors.Is(err, core.ErrLocked))
	if err := lock.Unlock(ctx); err != nil {
		log.Panic(err)
	}
	// Output:
	// already locked: true
}

func ExampleScheduler_WithLock() {
	ctx := context.Background()
	store := memory.New()
	defer store.Close()
	s, err := core.New(store, nil)
	if err != nil {
		log.Panic(err)
	}
	closeMonth := func(_ context.Context, customer string, token uint64) error {
		fmt.Println("closing the month of", customer, "with a token:", token > 0)
		return nil
	}

	err = s.WithLock(ctx, "invoices/acme", func(ctx context.Context, token uint64) error {
		return closeMonth(ctx, "acme", token)
	})
	if err != nil {
		log.Panic(err)
	}
	// Output:
	// closing the month of acme with a token: true
}

func ExampleScheduler_WithLock_leaderElection() {
	ctx, shutDown := context.WithCancel(context.Background())
	defer shutDown()
	store := memory.New()
	defer store.Close()
	s, err := core.New(store, nil)
	if err != nil {
		log.Panic(err)
	}
	lead := func(ctx context.Context, _ uint64) error {
		fmt.Println("this process is the leader")
		shutDown()
		<-ctx.Done()
		return context.Cause(ctx)
	}

	for ctx.Err() == nil {
		err := s.WithLock(ctx, "leader", func(ctx context.Context, token uint64) error {
			return lead(ctx, token) // returns when ctx ends
		})
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
			log.Print("leadership has ended; error: ", err)
		}
	}
	// Output:
	// this process is the leader
}
