package jobdef

import (
	"reflect"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/content"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// FuzzDecoder compares a Decoder with DecodeSpec on a task that follows a similar one.
func FuzzDecoder(f *testing.F) {
	f.Add("order 1", []byte(`{"a": ["\",\"schedule\":"]}`), uint32(5), 0)
	f.Add("é&", []byte{0xff}, uint32(1<<31), 0)
	f.Add("x", []byte(nil), uint32(7), 0)
	f.Add("y", []byte("null"), uint32(7), 3)
	f.Add("z", []byte("1"), uint32(7), -1)
	f.Fuzz(func(t *testing.T, id string, payload []byte, seconds uint32, priority int) {
		first := Job{ID: "send~1", Handler: "send", Payload: PayloadOf(content.JSON(1)), Schedule: jobtype.Schedule(schedule.At(time.Unix(9, 0))), Retention: time.Hour}
		second := first
		second.ID = "send~" + id
		second.Payload = PayloadOf(content.Bytes(payload))
		second.Schedule = jobtype.Schedule(schedule.At(time.Unix(int64(seconds)+1, 0)))
		second.Priority = priority
		if priority < 0 {
			second.Priority, second.Handler = 0, "other"
		}

		var decoder Decoder
		for _, spec := range []*Spec{NewSpec(first, 1), NewSpec(second, 2)} {
			spec.Expires = true
			stored, err := EncodeSpec(spec)
			if err != nil {
				return
			}
			want, wantErr := DecodeSpec(stored)
			got, err := decoder.Decode(&storetype.Record{Spec: stored})
			if !reflect.DeepEqual(got, want) || (err == nil) != (wantErr == nil) || decoder.previous == nil {
				t.Errorf("%s:\n got %+v, %v\nwant %+v, %v", stored, got, err, want, wantErr)
			}
		}
	})
}
