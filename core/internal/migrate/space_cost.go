package migrate

import "github.com/belfry-io/belfry/core/storetype"

// SpaceCost describes a store's overhead. Package core documents the fields.
type SpaceCost struct {
	Record       int
	Entry        int
	KeyCopies    int
	SlackPercent int
	MaxSlack     int
}

// typicalCost returns the overhead that is assumed for a store that reports none.
func typicalCost() SpaceCost {
	return SpaceCost{Record: 500, Entry: 150, KeyCopies: 4, SlackPercent: 50}
}

func (c SpaceCost) ofRecord(rec *storetype.Record) int64 {
	return int64(c.Record + c.KeyCopies*len(rec.Key) + c.withSlack(len(rec.Spec)+len(rec.State)))
}

func (c SpaceCost) ofEntries(entries []storetype.Entry) (size int64) {
	for i := range entries {
		size += int64(c.Entry + len(entries[i].Key) + c.withSlack(len(entries[i].Data)))
	}
	return size
}

func (c SpaceCost) withSlack(size int) int {
	slack := size * c.SlackPercent / 100
	if c.MaxSlack > 0 {
		slack = min(slack, c.MaxSlack)
	}
	return size + slack
}
