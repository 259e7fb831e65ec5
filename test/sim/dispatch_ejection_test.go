//go:build belfrysim

package sim

import "time"

const (
	failingStreak = 3               // the consecutive failures from which a pod can be ejected
	offerRepeat   = 4 * time.Second // the longest interval at which an owner repeats an offer that an ejected pod has declined
)

// A taskClass holds the properties for which a pod is ejected.
type taskClass struct{ queue, handler string }

// A failureStreak describes the latest attempts of one class on one pod.
type failureStreak struct {
	failures  int
	latest    time.Time // the end of the latest failure
	recovered time.Time // when the pod last ceased to be failing
}

// noteResult updates the streak of a pod after an attempt of t has ended.
func (m *dispatchModel) noteResult(t *modelTask, p *modelPod, err error) {
	class := taskClass{t.Queue, t.Handler}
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

// mayBeEjected reports whether the pod may be leaving t to the others.
func (p *modelPod) mayBeEjected(t *modelTask, now time.Time) bool {
	streak := p.streaks[taskClass{t.Queue, t.Handler}]
	return streak.failures >= failingStreak || now.Before(streak.recovered.Add(offerRepeat))
}
