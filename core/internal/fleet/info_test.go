package fleet

import (
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/storetype"
)

func goldenPod() (Info, string) {
	p := Info{
		Started: 1767225600000000, Version: "v1", Queues: []string{"default"}, Handlers: []string{"mail", "sum"}, Slots: 256,
		Running: 3, Free: 253, Clock: 1767225600000001, Format: 1, AssignmentVersion: 1, Draining: true, Full: true,
	}
	return p, `{"at":1767225600000000,"v":"v1","q":["default"],"h":["mail","sum"],"n":256,"run":3,"free":253,` +
		`"clk":1767225600000001,"f":1,"d":1,"leave":true,"full":true,"ov":0}`
}

func TestPodInfoGolden(t *testing.T) {
	p, want := goldenPod()
	b, err := encodeInfo(&p)
	if err != nil || string(b) != want {
		t.Errorf("encodePodInfo: %v\n got %s\nwant %s", err, b, want)
	}
	got, err := DecodeInfo([]byte(want))
	if err != nil || !reflect.DeepEqual(got, p) {
		t.Errorf("decodePodInfo: %v\n got %+v\nwant %+v", err, got, p)
	}
	if _, err := DecodeInfo(nil); err == nil {
		t.Error("decodePodInfo(nil) succeeded")
	}
}

func TestPodInfoLimit(t *testing.T) {
	p, _ := goldenPod()
	p.Handlers = nil
	for i := range 2000 {
		p.Handlers = append(p.Handlers, fmt.Sprintf("handler-%d", i))
	}
	b, err := encodeInfo(&p)
	if err != nil {
		t.Fatal(err)
	}
	got, err := DecodeInfo(b)
	if err != nil {
		t.Fatal(err)
	}
	n := len(got.Handlers)
	if len(b) > storetype.MaxInfo || len(b) < storetype.MaxInfo-100 || !got.Truncated || n == 0 || !reflect.DeepEqual(got.Handlers, p.Handlers[:n]) {
		t.Errorf("%d bytes, %d handlers, cut %v", len(b), n, got.Truncated)
	}
	if p.Truncated || len(p.Handlers) != 2000 {
		t.Error("encodePodInfo changed its argument")
	}
	p.Queues = p.Handlers
	if _, err := encodeInfo(&p); !errors.Is(err, errs.ErrInvalid) {
		t.Errorf("too many queues: got %v, want ErrInvalid", err)
	}
}

func TestEqualPodsCoverEachOtherDespiteTruncation(t *testing.T) {
	t.Parallel()
	published := func(handlers int) *Info {
		var info Info
		for i := range handlers {
			info.Handlers = append(info.Handlers, fmt.Sprint("handler-", i))
		}
		data, err := encodeInfo(&info)
		if err == nil {
			info, err = DecodeInfo(data)
		}
		if err != nil || !info.Truncated {
			t.Fatal(info.Truncated, err)
		}
		return &info
	}
	for handlers, want := range map[int]bool{2000: true, 2001: false} {
		if got := published(2000).covers(published(handlers)); got != want {
			t.Errorf("2000 handlers cover %d: got %v", handlers, got)
		}
	}
}
