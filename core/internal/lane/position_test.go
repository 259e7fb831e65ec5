package lane_test

import (
	"slices"
	"testing"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/storetype"
)

// TestPositionsKeepTheirOrderAcrossTheWrap checks that the queries for a line cover each time once
// and in order, on every day of a cycle.
func TestPositionsKeepTheirOrderAcrossTheWrap(t *testing.T) {
	line := lane.EndOfLines - 1
	for day := range clock.Micros(51) {
		now := (20_000 + day) * clock.Day
		queries := line.Queries(lane.Cursor{}, now)
		previous := []int64{0, 0}
		for at := now - 48*clock.Day; at <= now+lane.Horizon; at += lane.Horizon {
			position := line.Position(at)
			part := slices.IndexFunc(queries, func(q storetype.DueQuery) bool {
				return !position.Time().Before(q.From) && position.Time().Before(q.To)
			})
			order := []int64{int64(part), int64(position)}
			if slices.Compare(order, previous) <= 0 || lane.TimeAt(position, now) != at || position >= 1<<53 {
				t.Fatalf("at %v, the time %v has the query and position %v, after %v", now.Time(), at.Time(), order, previous)
			}
			previous = order
		}
	}
}

// FuzzLabel checks that any stored label names a valid line and survives another encoding.
func FuzzLabel(f *testing.F) {
	for _, text := range []string{"", "mail,100", ",-100,customer 1,1,o", ",,g,200,j,other,unknown", ",99999999999"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		label := lane.DecodeLabel("job/send~1", text)
		if again := lane.DecodeLabel("job/send~1", label.Encode("send~1")); again != label {
			t.Errorf("%+v became %+v", label, again)
		}
		if id := label.Lane(); id.Line() < lane.FirstPlainLine || id.Line() >= lane.EndOfLines {
			t.Errorf("%+v is in line %d", id, id.Line())
		}
	})
}

// TestLinesAreStable pins the lines, because pods of different versions must agree on them.
func TestLinesAreStable(t *testing.T) {
	for id, want := range map[lane.ID]lane.Line{
		{Queue: "default", Handler: "send"}:                    45828,
		{Queue: "mail", Handler: "send", Priority: -100}:       125851,
		{Queue: "default", Group: "customer-1"}:                527346,
		{Queue: "default", Group: "customer-1", Priority: 100}: 495178,
		{Queue: "default", Group: "customer-1", Jobs: true}:    495278,
	} {
		if got := id.Line(); got != want {
			t.Errorf("%+v is in line %d, want %d", id, got, want)
		}
	}
}
