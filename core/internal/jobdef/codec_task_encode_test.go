package jobdef

import (
	"bytes"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/schedule"
)

func expiringSpec(job Job, rev uint64) *Spec {
	spec := NewSpec(job, rev)
	spec.Expires = true
	return spec
}

func checkEncoder(t *testing.T, encoder *Encoder, spec *Spec) {
	t.Helper()
	want, wantErr := EncodeSpec(spec)
	got, err := encoder.Encode(spec)
	if !bytes.Equal(got, want) || (err == nil) != (wantErr == nil) {
		t.Errorf("got %s, %v\nwant %s, %v", got, err, want, wantErr)
	}
}

// FuzzEncoder compares an Encoder with EncodeSpec on a task that follows a similar one.
func FuzzEncoder(f *testing.F) {
	f.Add("order 1", []byte(`{"a": ["\",\"schedule\":", "<&>"]}`), uint32(5), 0, uint16(1))
	f.Add("é&", []byte{0xff}, uint32(1<<31), 0, uint16(1))
	f.Add("x", []byte(nil), uint32(7), 0, uint16(1))
	f.Add("y", []byte("null"), uint32(7), 3, uint16(1))
	f.Add("z", []byte("1"), uint32(7), 0, uint16(200)) // a retention above a week
	f.Fuzz(func(t *testing.T, id string, payload []byte, seconds uint32, priority int, hours uint16) {
		first := Job{ID: "send~1", Handler: "send", Payload: JSON(1), Schedule: schedule.At(time.Unix(9, 0)), Retention: time.Hour}
		second := first
		second.ID = "send" + keyspace.TaskMark + id
		second.Payload = Bytes(payload)
		second.Schedule = schedule.At(time.Unix(int64(seconds)+1, 0))
		second.Priority = priority
		second.Retention = time.Duration(hours) * time.Hour
		if second.Validate() != nil {
			return
		}

		var encoder Encoder
		for rev, job := range []Job{first, second, second, first} {
			checkEncoder(t, &encoder, expiringSpec(job, uint64(rev)))
			if encoder.previous.Load() == nil {
				t.Fatal("the encoder has not kept the options of a task")
			}
		}
	})
}

func TestEncoderNoticesModifiedLabels(t *testing.T) {
	job := Job{ID: "send~1", Handler: "send", Schedule: schedule.At(time.Unix(9, 0)), Labels: map[string]string{}}
	var encoder Encoder
	for _, team := range []string{"mail", "billing"} {
		job.Labels["team"] = team
		checkEncoder(t, &encoder, expiringSpec(job, 1))
	}
}
