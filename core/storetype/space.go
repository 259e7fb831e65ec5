package storetype

import "context"

// Space describes how full a store is. If the store has several servers, the server with the least
// free space determines the values.
type Space struct {
	Used  int64 // bytes in use, including the data of other applications on the same servers
	Limit int64 // bytes at which the store is full; 0 if there is no limit or the limit is unknown

	// Low is true if the store is full or so close to full that an operator should act. Each
	// backend has its own threshold, at which its core.Checker also reports a finding.
	Low bool

	// Cost lets a migration estimate how much Used will grow. If it is zero, typical values apply.
	Cost SpaceCost
}

// SpaceCost describes the most space that a store needs in addition to the data that it is given.
type SpaceCost struct {
	Record    int // bytes for each record, including its index entries
	Entry     int // bytes for each history entry or incident
	KeyCopies int // how many times a record's key is stored

	SlackPercent int // space that the allocator or page layout wastes, relative to the data
	MaxSlack     int // limit of that waste in bytes for one record or entry; 0 means none
}

// A SpaceReporter is a Store that can report how full it is. Pods use the report to warn before the
// store is full.
type SpaceReporter interface {
	Space(ctx context.Context) (Space, error)
}
