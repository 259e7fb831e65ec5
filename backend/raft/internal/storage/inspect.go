package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"

	hraft "github.com/hashicorp/raft"
)

// DirInfo describes the data directory of a stopped member. The zero value means that it belongs to no cluster.
type DirInfo struct {
	Member bool   // the directory belongs to a cluster, or did before the member left
	Alone  bool   // the member is the only voter
	Term   uint64 // term of the last log entry
	Index  uint64 // index of the last log entry
}

// Inspect reads the data directory of a stopped member. It returns [ErrInUse] while the member is running.
func Inspect(dir string) (s DirInfo, err error) {
	m, err := readMember(dir)
	if errors.Is(err, fs.ErrNotExist) || err == nil && m.Cluster == "" {
		return DirInfo{}, nil
	}
	d := newDisk(dir, offlineDiskTimeout, func(error) {}, slog.New(slog.DiscardHandler))
	defer func() { err = errors.Join(err, d.Close()) }()
	if err := d.open(); err != nil {
		return DirInfo{}, err
	}
	return d.info()
}

func (d *Disk) info() (DirInfo, error) {
	s := DirInfo{Member: true}
	c, err := d.configuration()
	if err != nil {
		return s, fmt.Errorf("%s: %w", d.dir, err)
	}
	voters := 0
	for _, server := range c.Servers {
		if server.Suffrage == hraft.Voter {
			voters++
			s.Alone = string(server.ID) == d.Identity().ID
		}
	}
	s.Alone = s.Alone && voters == 1
	snapshots, err := d.SnapshotStore().List()
	if err != nil {
		return s, fmt.Errorf("cannot list the snapshots in %s: %w", d.dir, err)
	}
	if len(snapshots) > 0 {
		s.Term, s.Index = snapshots[0].Term, snapshots[0].Index
	}
	last, err := d.LogStore().LastIndex()
	if err != nil || last <= s.Index {
		return s, err
	}
	var log hraft.Log
	if err := d.LogStore().GetLog(last, &log); err != nil {
		return s, fmt.Errorf("cannot read log entry %d in %s: %w", last, d.dir, err)
	}
	s.Term, s.Index = log.Term, last
	return s, nil
}
