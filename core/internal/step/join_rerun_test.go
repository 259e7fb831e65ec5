package step

import (
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/jobtype"
)

// scheduledNight is the first night in which the jobs of a joinModel run on schedule.
const scheduledNight = int((scriptDay - firstNight) / clock.Day)

// moveTo sets the clocks of all records to the last minute of an hour, when schedules fire.
func (m *joinModel) moveTo(night, hour int) {
	for _, record := range m.records {
		record.env.Now = firstNight + clock.Micros(night)*clock.Day + clock.FromDuration(time.Duration(hour)*time.Hour+59*time.Minute)
	}
}

// runNight runs each source in the hour that equals its index. All succeed except the one with the index failing.
func (m *joinModel) runNight(night, failing int) {
	for job, id := range m.sources {
		m.moveTo(night, job)
		m.records[id].step()
		if job == failing {
			m.records[id].finishAll(func(*Run) jobtype.OutcomeKind { return jobtype.Failed })
		}
		m.finish(1)
	}
}

// One job fails each night, and is run manually at random hours. Each night is backfilled on the same
// day or a later one, and often repeatedly. The manual runs reach either the window of their own night
// or that of the next one. With both, every job could succeed twice in a window, which is two rounds.
func TestBackfillRepairsANightAfterManualRuns(t *testing.T) {
	const first, end = scheduledNight, scheduledNight + 6
	for seed := range uint64(48) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newJoinModel(t, seed, 2+int(seed%2))
			m.reschedule(4*time.Hour, true, "0", "1", "2")
			if seed%4 >= 2 {
				m.addIntermediateJobs()
			}
			fromHour, toHour := 3, 20
			if seed%8 >= 4 {
				fromHour, toHour = 7, 24
			}
			failed := map[int]int{}
			repair := func(night int) {
				m.backfill(failed[night], clock.Micros(night), clock.Micros(night+1))
				m.finish(1)
				m.wantReports(night, night+1, 1)
			}

			for night := first; night < end; night++ {
				failed[night] = m.random.IntN(len(m.sources))
				m.runNight(night, failed[night])
				for hour := fromHour; hour < toHour; hour++ {
					m.moveTo(night, hour)
					switch m.random.IntN(8) {
					case 0, 1:
						m.records[m.sources[failed[night]]].step(Event{Type: EventRunNow})
						m.finish(1)
					case 2:
						repair(first + m.random.IntN(night-first+1))
					}
				}
			}
			for night := first; night < end; night++ {
				repair(night)
			}
			m.runNight(end, -1)
			m.wantReports(first, end+1, 1)
		})
	}
}
