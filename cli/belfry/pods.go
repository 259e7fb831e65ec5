package main

import (
	"slices"
	"sync"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
)

// pods lists the pods of this process, which share its heap.
type pods struct {
	mu  sync.Mutex
	all []*admin.Client
}

func (p *pods) add(s *core.Scheduler) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = append(p.all, admin.New(s))
}

// backlogged reports whether tasks are waiting for the workers of any pod.
func (p *pods) backlogged() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.all, (*admin.Client).Backlogged)
}
