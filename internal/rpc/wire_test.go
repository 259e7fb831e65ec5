package rpc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

func roundTrip[T any](t *testing.T, in T) (out T) {
	t.Helper()
	data, err := json.Marshal(encode(reflect.ValueOf(&in).Elem()))
	if err != nil {
		t.Fatal(err)
	}
	var tree any
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	if err := errors.Join(d.Decode(&tree), decoder{strict: true}.decode(tree, reflect.ValueOf(&out).Elem())); err != nil {
		t.Fatal(err)
	}
	return out
}

func TestValuesSurvive(t *testing.T) {
	t.Parallel()
	in := core.JobStatus{
		ID: "a", Payload: core.Bytes([]byte(" { }\xff")), Schedule: core.Every(time.Hour), OnEnd: []string{}, Labels: map[string]string{"k": ""},
		Retry: core.Retry{Max: -1, Jitter: 0.1}, Revision: 1<<64 - 1, Overlap: core.OverlapAllow,
		Paused: &core.Paused{}, Next: time.Date(12000, 1, 2, 3, 4, 5, 6, time.UTC),
		Recent: []core.Outcome{{Output: "binary \xff\x00 output"}, {}},
	}
	if out := roundTrip(t, in); !reflect.DeepEqual(in, out) {
		t.Errorf("got  %#v\nwant %#v", out, in)
	}
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	for _, zone := range []*time.Location{berlin, time.FixedZone("", -3600)} {
		if at := time.Date(2026, 7, 1, 0, 0, 0, 0, zone); roundTrip(t, at).String() != at.String() {
			t.Errorf("%v becomes %v", at, roundTrip(t, at))
		}
	}
	if invalid := core.Cron("61 * * * *", "UTC"); roundTrip(t, invalid).Err() == nil {
		t.Error("an invalid schedule has become valid")
	}
}

func TestSchedulesAndJoinsSurvive(t *testing.T) {
	t.Parallel()
	at := time.Date(2026, 7, 1, 0, 0, 0, 0, time.UTC)
	in := []core.JobStatus{
		{Schedule: core.Union(core.Cron("H 9,17 * * *", "Europe/Paris"), core.Every(time.Hour), core.At(at))},
		{Schedule: core.AfterCompletion(5 * time.Minute)},
		{
			Schedule: core.Manual(), Requires: []string{"a", "b"}, RequiresWithin: time.Hour,
			Join: &jobtype.JoinStatus{
				Succeeded: []jobtype.UpstreamSuccess{{Job: "a", Fire: at, Nominal: at, Received: at}},
				Missing:   []string{"b"},
			},
		},
	}
	if out := roundTrip(t, in); !reflect.DeepEqual(in, out) {
		t.Errorf("got  %#v\nwant %#v", out, in)
	}
	if invalid := core.Union(core.Every(time.Hour), core.Manual()); roundTrip(t, invalid).Err() == nil {
		t.Error("an invalid union has become valid")
	}
}

// A server that predates a job field must refuse the job instead of storing it without that field.
func TestOlderServerRefusesRequires(t *testing.T) {
	t.Parallel()
	var older struct{ ID string }
	sent := encode(reflect.ValueOf(core.Job{ID: "report", Requires: []string{"orders"}}))
	err := decoder{strict: true}.decode(sent, reflect.ValueOf(&older).Elem())
	if err == nil || !strings.Contains(err.Error(), "the server does not know the field Requires") {
		t.Errorf("got %v", err)
	}
}

func TestErrorsSurvive(t *testing.T) {
	t.Parallel()
	field := &core.FieldError{Field: "a", Problem: "b", Remedy: "c"}
	in := errors.Join(fmt.Errorf("put: %w", field), fmt.Errorf("read: %w", archive.ErrNoLog))
	out := roundTrip(t, in)
	got, _ := errors.AsType[*core.FieldError](out)
	if out.Error() != in.Error() || got == nil || *got != *field {
		t.Errorf("got %v", out)
	}
	for name, sentinel := range sentinels() {
		if errors.Is(out, sentinel) != errors.Is(in, sentinel) || roundTrip(t, sentinel) != sentinel { //nolint:errorlint // callers compare sentinels
			t.Errorf("the sentinel %s is not kept", name)
		}
	}
}

// TestMethodsLoseNoField fails if a type in a method's signature has a field that the encoding would omit.
func TestMethodsLoseNoField(t *testing.T) {
	t.Parallel()
	seen := map[reflect.Type]bool{reflect.TypeFor[context.Context](): true, reflect.TypeFor[error](): true}
	var visit func(reflect.Type)
	visit = func(typ reflect.Type) {
		if _, opaque := encodeOpaque(reflect.Zero(typ)); opaque || seen[typ] {
			return
		}
		seen[typ] = true
		switch typ.Kind() { //nolint:exhaustive // the other kinds are scalars
		case reflect.Pointer, reflect.Slice, reflect.Map:
			visit(typ.Elem())
		case reflect.Func:
			for in := range typ.Ins() {
				visit(in)
			}
			for out := range typ.Outs() {
				visit(out)
			}
		case reflect.Struct:
			for f := range typ.Fields() {
				if f.IsExported() {
					visit(f.Type)
				} else if name := typ.Name() + "." + f.Name; !slices.Contains([]string{"Run.keyFire", "Run.log", "Run.out", "Run.scheduler"}, name) { // only a pod uses these
					t.Errorf("%s is lost", name)
				}
			}
		case reflect.Interface, reflect.Array, reflect.Chan:
			t.Errorf("%v cannot be encoded", typ)
		}
	}
	for name := range Methods() {
		local, client := reflect.ValueOf(&Local{}).MethodByName(name), reflect.ValueOf(&Client{}).MethodByName(name)
		if visit(local.Type()); client.IsValid() && client.Type() != local.Type() {
			t.Errorf("%s has different signatures", name)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(`[[{"ID": "a", "Schedule": "{}", "Labels": ["a", ["/w=="]], "NotAfter": "1 2 3 UTC"}], {"DryRun": true}]`)
	f.Add(`[[{"Payload": 1}], {"Paused": [null, {}]}]`)
	f.Fuzz(func(t *testing.T, body string) {
		call, err := (&Local{}).Decode("PutAll", strings.NewReader(body))
		if err != nil && !errors.Is(err, core.ErrInvalid) || err == nil && len(call.Args) != 2 {
			t.Error(call, err)
		}
	})
}
