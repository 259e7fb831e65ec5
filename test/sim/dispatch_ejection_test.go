//go:build belfrysim

package sim

import (
	"slices"
	"time"
)

const (
	failingStreak = 3               // the consecutive failures from which a pod can be ejected
	offerRepeat   = 4 * time.Second // the longest interval at which an owner repeats an offer that an ejected pod has declined
)

// A taskClass holds the properties for which a pod is ejected. With a group, it stands for the tasks
// that the pod first offers to the others.
type taskClass struct{ queue, handler, group string }

func (t *modelTask) classes() []taskClass {
	classes := []taskClass{{queue: t.Queue, handler: t.Handler}}
	if t.Group != "" {
		classes = append(classes, taskClass{t.Queue, t.Handler, t.Group})
	}
	return classes
}

// A failureStreak describes the latest attempts of one class on one pod.
type failureStreak struct {
	failures  int
	latest    time.Time // the end of the latest failure
	recovered time.Time // when the pod last ceased to be failing
}

// noteResult updates the streaks of the pod after an attempt of t has ended.
func (p *modelPod) noteResult(t *modelTask, err error) {
	for _, class := range t.classes() {
		streak := p.streaks[class]
		switch {
		case err != nil:
			streak.failures++
			streak.latest = t.ended
		case streak.failures < failingStreak:
			streak.failures = 0
		case t.started.After(streak.latest): // an older attempt need not end an ejection
			streak = failureStreak{recovered: t.ended}
		}
		p.streaks[class] = streak
	}
}

// avoids reports whether the pod may be leaving t to the others, because such tasks keep failing there.
func (p *modelPod) avoids(t *modelTask, now time.Time) bool {
	return slices.ContainsFunc(t.classes(), func(class taskClass) bool {
		streak := p.streaks[class]
		return streak.failures >= failingStreak || now.Before(streak.recovered.Add(offerRepeat))
	})
}

// noteEjections applies the loose bound while a pod may be ejected, because its lanes then change their
// owner before and after each trial.
func (m *dispatchModel) noteEjections(now time.Time) {
	for _, p := range m.live {
		for class, streak := range p.streaks {
			if class.group == "" && streak.failures >= failingStreak {
				m.ejectedUntil = now.Add(recoveryTime)
			}
		}
	}
}
