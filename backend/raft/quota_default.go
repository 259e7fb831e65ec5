package raft

import (
	"cmp"
	"math"
	"slices"
)

// These values give the default quota. See "Memory quota" in DESIGN.md.
const (
	workingMemory      = 128 << 20 // bytes of the memory budget that the table must leave, but at most half
	tableMemoryPercent = 40        // of the rest of the budget
	diskPerQuota       = 8         // bytes on disk for each byte of the quota
)

// memberLimits are the limits that one member puts on the size of the data. A limit of 0 is unknown or
// does not apply.
type memberLimits struct {
	quota int64 // configured, or from the member's memory and the size of its disk
	room  int64 // from the space that other files leave on its disk
}

// defaultLimits returns the limits of a member without a configured quota. diskSize and diskRoom are 0
// if they are unknown.
func defaultLimits(memory, diskSize, diskRoom int64) memberLimits {
	quota := max(minQuota, (memory-min(workingMemory, memory/2))/100*tableMemoryPercent)
	if diskSize == 0 {
		return memberLimits{quota: quota}
	}
	onDisk := func(bytes int64) int64 { return max(minQuota, bytes/diskPerQuota) }
	return memberLimits{quota: min(quota, onDisk(diskSize)), room: onDisk(diskRoom)}
}

// effective returns the member's quota. Its room counts only as far as a quorum lacks room too, so
// that one machine whose disk fills with other files does not make the cluster refuse work.
func (l memberLimits) effective(quorumRoom int64) int64 {
	if l.room == 0 {
		return l.quota
	}
	return min(l.quota, max(l.room, quorumRoom))
}

// roomOfQuorum returns the largest size of the data for which a quorum of the voters has room. reachable
// must not be empty.
func roomOfQuorum(reachable []memberLimits, voters int) int64 {
	var rooms []int64
	for _, l := range reachable {
		rooms = append(rooms, cmp.Or(l.room, math.MaxInt64))
	}
	slices.Sort(rooms)
	return rooms[max(0, len(rooms)-(voters/2+1))]
}
