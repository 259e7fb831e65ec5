package migrate

import "github.com/belfry-io/belfry/core/storetype"

// typicalCost returns the overhead that is assumed for a store that reports none.
func typicalCost() storetype.SpaceCost {
	return storetype.SpaceCost{Record: 500, Entry: 150, KeyCopies: 4, SlackPercent: 50}
}

func recordCost(c storetype.SpaceCost, rec *storetype.Record) int64 {
	return int64(c.Record + c.KeyCopies*len(rec.Key) + withSlack(c, len(rec.Spec)+len(rec.State)))
}

func entriesCost(c storetype.SpaceCost, entries []storetype.Entry) (size int64) {
	for i := range entries {
		size += int64(c.Entry + len(entries[i].Key) + withSlack(c, len(entries[i].Data)))
	}
	return size
}

func withSlack(c storetype.SpaceCost, size int) int {
	slack := size * c.SlackPercent / 100
	if c.MaxSlack > 0 {
		slack = min(slack, c.MaxSlack)
	}
	return size + slack
}
