package transfer

import (
	"bytes"
	"errors"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
)

func FuzzItem(f *testing.F) {
	f.Add(appendItem(nil, &admintype.Item{
		Record:  core.Record{Key: "job/a", Queue: "q", Stripe: 3, Due: time.Unix(5, 0), Spec: []byte("s"), State: []byte("t")},
		History: []core.Entry{{Slot: 199, Time: time.Unix(6, 0), Data: []byte("d")}},
	}))
	f.Add(appendItem(nil, &admintype.Item{History: []core.Entry{{Key: "job/a", Time: time.Unix(6, 0)}}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		it, err := decodeItem(data)
		if err != nil {
			return
		}
		if again, err := decodeItem(appendItem(nil, &it)); err != nil || !reflect.DeepEqual(it, again) {
			t.Errorf("%+v became %+v: %v", it, again, err)
		}
	})
}

func FuzzVerify(f *testing.F) {
	file, err := os.ReadFile("testdata/format1.backup")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(file)
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, err := Verify(t.Context(), bytes.NewReader(data)); err != nil && !errors.Is(err, core.ErrInvalid) && !errors.Is(err, core.ErrFormat) {
			t.Errorf("the error does not describe a bad file: %v", err)
		}
	})
}
