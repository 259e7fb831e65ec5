package jobdef

import (
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/content"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

func usualTask() *Spec {
	return NewSpec(Job{
		ID: "send~1", Handler: "send", Schedule: jobtype.Schedule(schedule.At(time.UnixMilli(1767225600001))), Recover: jobtype.RecoverRerun,
		Misfire: jobtype.Misfire{After: usualMisfireAfter}, Retry: jobtype.Retry{Max: usualRetries}, Retention: usualRetention,
	}, 1767225600000000)
}

// goldenTask returns a task that sets every field of the compact form, and that form, which must not change.
func goldenTask() (*Spec, []byte) {
	s := usualTask()
	s.Expires, s.Ordered, s.Discard, s.KeyFire = true, true, true, 1767225500000000
	s.Payload, s.Labels = PayloadOf(content.RawJSON([]byte(`"a&b"`))), map[string]string{"a": "", "b": "é"}
	s.Queue, s.Priority, s.Retention, s.Timeout = "mail", -3, 24*time.Hour, time.Minute
	s.Misfire.After, s.Recover, s.Retry = time.Hour, jobtype.RecoverAuto, jobtype.Retry{Max: 2, Delay: time.Second, Cap: time.Hour, Jitter: 0.5}
	s.Group, s.GroupLimit, s.GroupRate = "db", 1, jobtype.Rate{Starts: 5, Per: time.Second}
	s.Deadline = time.Unix(1767225700, 7).UTC()
	b, _ := hex.DecodeString("b1ff808082e288d2a30602ff086d61696c058080f89492a52780e0ba84bf03fb8080c58bc6d1010480a8d6b907bf8080c58bc6d1018080" +
		"8080808080e07f0202610262ff04c3a9ff83af5fc8e5ad950d0eff046462020a80a8d6b9072261266222a508f490")
	return s, b
}

func decodeTask(b []byte) (*Spec, error) {
	spec, err := DecodeRecord(&storetype.Record{Key: "job/send~1", Spec: b})
	if err == nil {
		spec.size = 0
	}
	return spec, err
}

func TestCompactGolden(t *testing.T) {
	spec, want := goldenTask()
	if got, _ := EncodeCompact(spec); !slices.Equal(got, want) {
		t.Errorf("the encoding has changed to %x", got)
	}
	if got, err := decodeTask(want); err != nil || !reflect.DeepEqual(got, spec) {
		t.Errorf("%v\n got %+v\nwant %+v", err, got, spec)
	}
	for i := range want {
		corrupt := slices.Clone(want)
		corrupt[i]++
		if _, err := decodeTask(corrupt); err == nil {
			t.Errorf("a change of byte %d is not detected", i)
		}
	}
}

// TestCompactMatchesJSON mixes the fields of several tasks at random.
func TestCompactMatchesJSON(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	full, _ := goldenTask()
	payloads := []jobtype.Payload{{}, PayloadOf(content.JSON(nil)), PayloadOf(content.JSON("<")), full.Payload}
	for _, text := range []string{"", "null", "{ }", "\xff\x00\n", `{"$base64":"AA=="}`} {
		payloads = append(payloads, PayloadOf(content.Bytes([]byte(text))))
	}
	for range 1000 {
		spec := usualTask()
		for field, value := range reflect.ValueOf(&spec.Job).Elem().Fields() {
			if r.IntN(2) == 0 {
				value.Set(reflect.ValueOf(full.Job).FieldByIndex(field.Index))
			}
		}
		if spec.Group == "" {
			spec.GroupLimit, spec.GroupRate = 0, jobtype.Rate{}
		}
		spec.Expires, spec.Rev, spec.Payload = true, r.Uint64()>>r.IntN(64), payloads[r.IntN(len(payloads))]
		text, _ := EncodeSpec(spec)
		want, _ := decodeTask(text)
		b, _ := EncodeCompact(spec)
		if got, err := decodeTask(b); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s: %v\n got %+v\nwant %+v", text, err, got, want)
		}
	}
}

func TestOtherDefinitionsStayJSON(t *testing.T) {
	for name, change := range map[string]func(*Spec){
		"job":          func(s *Spec) { s.ID = "send" },
		"handler":      func(s *Spec) { s.Handler = "other" },
		"schedule":     func(s *Spec) { s.Schedule, s.Resolved = jobtype.Schedule(schedule.Manual()), schedule.Manual() },
		"field":        func(s *Spec) { s.Keep = 1 },
		"nested field": func(s *Spec) { s.Misfire.Limit = 1 },
		"feature":      func(s *Spec) { s.Needs = []string{"literal-body"} },
		"debounced":    func(s *Spec) { s.DebouncedSince = 1 },
	} {
		spec := usualTask()
		change(spec)
		if _, ok := EncodeCompact(spec); ok {
			t.Errorf("%s: the definition has a compact form", name)
		}
	}
	spec, _ := goldenTask()
	text, _ := EncodeSpec(spec)
	_, known := CompactOf(text)
	_, unknown := CompactOf([]byte(strings.Replace(string(text), "{", `{"later":1,`, 1)))
	if !known || unknown {
		t.Errorf("converted without an unknown field: %v; with one: %v", known, unknown)
	}
}

func FuzzDecodeCompact(f *testing.F) {
	full, _ := goldenTask()
	for _, spec := range []*Spec{full, usualTask()} {
		b, _ := EncodeCompact(spec)
		f.Add(b[:len(b)-crc32.Size])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		b = binary.LittleEndian.AppendUint32(slices.Clone(b), crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
		spec, err := decodeCompact("send~1", b)
		if err != nil {
			return
		}
		out, ok := EncodeCompact(spec)
		if !ok {
			return
		}
		again, err := decodeTask(out)
		if err != nil {
			t.Fatalf("%x became %x: %v", b, out, err)
		}
		if last, _ := EncodeCompact(again); !slices.Equal(last, out) {
			t.Fatalf("%x became %x, and then %x", b, out, last)
		}
	})
}
