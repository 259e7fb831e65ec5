package explain

import (
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

func TestReadUnion(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		text, want string
		zoneless   bool
	}{
		{"cron 0 9 * * * Asia/Seoul; every 1h", "cron 0 9 * * * Asia/Seoul; every 1h", false},
		{"every 1h; cron 0 9 * * *", "every 1h; cron 0 9 * * * Europe/Paris", true},
		{"at 2100-01-01 12:00; every 1h", "at 2100-01-01T11:00:00Z; every 1h", true},
		{"0 9 * * *; 0 10 * * *", "cron 0 9 * * * Europe/Paris; cron 0 10 * * * Europe/Paris", true},
		{"1d; every 1w", "every 24h; every 168h", false},
		{"0 9 * * * Asia/Seoul;90s", "cron 0 9 * * * Asia/Seoul; every 1m30s", false},
	} {
		s, zoneless, err := ReadSchedule(c.text, "Europe/Paris", false)
		if err != nil || s.String() != c.want || zoneless != c.zoneless {
			t.Errorf("%s: got %s, %v, %v", c.text, s, zoneless, err)
		}
	}
	for _, text := range []string{"1h; soon", "1h; every day", "1h;", "1h; 99 * * * *"} {
		s, _, err := ReadSchedule(text, "UTC", false)
		if err == nil {
			err = s.Err()
		}
		if err == nil || !strings.Contains(err.Error(), "part 2: ") {
			t.Errorf("%s: got the error %v", text, err)
		}
	}
}

func TestUnionHasNoLateOneOff(t *testing.T) {
	t.Parallel()
	now := time.Now()
	if from := PreviewFrom(core.Union(core.At(now), core.Every(time.Second)), now); !from.Equal(now) {
		t.Errorf("the preview starts %v early", now.Sub(from))
	}
}

func TestUndoneSkipAfterCompletion(t *testing.T) {
	t.Parallel()
	now := time.Now()
	poll := core.JobStatus{ID: "poll", Schedule: core.AfterCompletion(time.Minute)}
	skip := jobtype.Skip{From: now.Add(-time.Hour), Through: now.Add(time.Hour)}
	if first, last := RestoredFireTimes(&poll, skip, now); !first.Equal(now) || !last.Equal(skip.Through) {
		t.Errorf("during a run: restored %v to %v", first, last)
	}
	poll.Next = now.Add(time.Minute)
	if first, last := RestoredFireTimes(&poll, skip, now); !first.Equal(poll.Next) || !last.Equal(skip.Through) {
		t.Errorf("restored %v to %v", first, last)
	}
	poll.Next = now.Add(2 * time.Hour)
	if first, _ := RestoredFireTimes(&poll, skip, now); !first.IsZero() {
		t.Errorf("restored %v, although the next fire time is after the skip", first)
	}
}
