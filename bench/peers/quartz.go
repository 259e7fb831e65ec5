package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/reugn/go-quartz/quartz"

	"github.com/belfry-io/belfry/bench"
	"github.com/belfry-io/belfry/bench/figure"
)

// outdatedPart is the lateness at which go-quartz drops a trigger, as a fraction of the interval.
// The go-quartz documentation recommends less than one interval.
const outdatedPart = 0.9

// quartzPeer returns go-quartz with its in-memory job queue. The library does not include a
// distributed queue.
func quartzPeer() peer {
	return peer{
		name: "go-quartz", about: "go-quartz in one pod, without any coordination", module: "github.com/reugn/go-quartz", store: noStore, alone: true,
		settings: func(w *bench.Workload) []figure.Fact {
			return facts("OutdatedThreshold", outdated(w.Every).String(), "JobMetadata", "true", "concurrency", "not limited")
		},
		notes: []string{"runs in one process without a store, so it shows the cost of timers alone and is not comparable to a cluster"},
		run:   runQuartz,
	}
}

func outdated(every time.Duration) time.Duration { return time.Duration(outdatedPart * float64(every)) }

// quartzJob adapts a job's schedule and the benchmark handler to go-quartz.
type quartzJob struct {
	pod *bench.PeerPod
	job int
}

// NextFireTime implements [quartz.Trigger].
func (j quartzJob) NextFireTime(prev int64) (int64, error) {
	return j.pod.Next(j.job, time.Unix(0, prev)).UnixNano(), nil
}

// Execute implements [quartz.Job].
func (j quartzJob) Execute(ctx context.Context) error {
	var fire time.Time
	if m, ok := ctx.Value(quartz.JobMetadataContextKey).(quartz.JobMetadata); ok {
		fire = time.Unix(0, m.RunTime)
	}
	j.pod.Handle(ctx, j.job, fire, 1)
	return nil
}

// Description implements [quartz.Job] and [quartz.Trigger].
func (j quartzJob) Description() string { return strconv.Itoa(j.job) }

func runQuartz(ctx context.Context, p *bench.PeerPod, ready func()) error {
	s, err := quartz.NewStdScheduler(quartz.WithJobMetadata(), quartz.WithOutdatedThreshold(outdated(p.Workload.Every)))
	if err != nil {
		return fmt.Errorf("create a scheduler: %w", err)
	}
	for n := range p.Workload.Jobs {
		detail := quartz.NewJobDetail(quartzJob{p, n}, quartz.NewJobKey(strconv.Itoa(n)))
		if err := s.ScheduleJob(detail, quartzJob{p, n}); err != nil {
			return fmt.Errorf("add job %d: %w", n, err)
		}
	}
	lasting := context.WithoutCancel(ctx)
	s.Start(lasting)
	ready()
	<-ctx.Done()
	s.Stop()
	stopping, cancel := context.WithTimeout(lasting, p.Workload.Drain())
	defer cancel()
	s.Wait(stopping)
	return nil
}
