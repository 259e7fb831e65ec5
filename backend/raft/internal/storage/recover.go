package storage

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/backend/raft/internal/membership"
	"github.com/belfry-io/belfry/core"
)

// RecoverOptions configures a recovery.
type RecoverOptions struct {
	Addr     string // "host:port" at which other members will reach the recovered member
	Snapshot string // saved snapshot to restore; empty means the directory's own state
}

// A RecoverReport describes the single-node cluster that a recovery created.
type RecoverReport struct {
	ID      string   // new member ID
	Addr    string   // address of the member
	Cluster string   // new cluster ID
	Epoch   string   // new epoch
	Index   uint64   // index of the last log entry whose effect is kept
	Records int      // number of records
	Dropped []string // members of the old cluster, as "id@host:port"
}

// A RecoverTarget gives Recover access to a state machine.
type RecoverTarget struct {
	FSM   hraft.FSM                            // an empty FSM that is used only for the recovery
	State func() (cluster string, records int) // returns the FSM's cluster ID and record count
}

const offlineDiskTimeout = time.Minute // generous, because no running cluster is waiting for the disk

// Recover turns a data directory into a single-node cluster with a new epoch. If it is interrupted,
// [Open] refuses the directory until Recover is run again. It returns [core.ErrRefused] if the
// directory cannot be used.
func Recover(dir string, o RecoverOptions, target RecoverTarget) (report RecoverReport, err error) {
	if _, _, err := net.SplitHostPort(o.Addr); err != nil {
		return RecoverReport{}, &core.FieldError{Field: "addr", Problem: err.Error(), Remedy: `write "host:port"`}
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return RecoverReport{}, diskError(dir, err)
	}
	if err := checkRecoverable(dir, o); err != nil {
		return RecoverReport{}, err
	}
	var saved *os.File
	if o.Snapshot != "" {
		if saved, err = restoreSnapshotFile(o.Snapshot, target.FSM); err != nil {
			return RecoverReport{}, err
		}
		defer func() { _ = saved.Close() }() // opened read-only
	}
	d := newDisk(dir, offlineDiskTimeout, func(error) {}, slog.New(slog.DiscardHandler))
	defer func() { err = errors.Join(err, d.Close()) }()
	if err := d.open(); err != nil {
		return RecoverReport{}, err
	}
	if saved != nil {
		return d.recoverSnapshot(saved, o, target)
	}
	return d.recoverState(o, target)
}

// checkRecoverable returns an error if the directory does not suit the options. It does not create
// or change any file.
func checkRecoverable(dir string, o RecoverOptions) error {
	name := filepath.Join(dir, memberName)
	present, err := exists(name)
	if err != nil {
		return diskError(name, err)
	}
	if o.Snapshot == "" {
		if !present {
			return fmt.Errorf("%w: %s contains no member state; specify a member's data directory or a saved snapshot",
				core.ErrRefused, dir)
		}
		return nil
	}
	if !present {
		return nil
	}
	m, err := readMember(dir)
	if err != nil {
		return diskError(name, err)
	}
	if m.Cluster != "" {
		return fmt.Errorf("%w: %s already belongs to a member; restore the snapshot into an empty directory", core.ErrRefused, dir)
	}
	return nil
}

// recoverState recovers from the directory's own snapshot and log. It treats all entries as
// committed, because the commit index is no longer known.
func (d *Disk) recoverState(o RecoverOptions, target RecoverTarget) (RecoverReport, error) {
	empty, err := d.IsEmpty()
	if err != nil {
		return RecoverReport{}, err
	}
	if empty {
		return RecoverReport{}, fmt.Errorf("%w: %s contains no cluster state; specify another member's data directory "+
			"or a saved snapshot", core.ErrRefused, d.dir)
	}
	old, err := d.configuration()
	if err != nil {
		return RecoverReport{}, fmt.Errorf("%s: %w", d.dir, err)
	}
	epoch, err := d.beginRecovery()
	if err != nil {
		return RecoverReport{}, err
	}
	id := newMemberID()
	conf := hraft.DefaultConfig()
	conf.LocalID, conf.LogOutput = hraft.ServerID(id), io.Discard
	_, trans := hraft.NewInmemTransport(membership.JoinAddr(id, o.Addr))
	err = hraft.RecoverCluster(conf, target.FSM, d.LogStore(), d.StableStore(), d.SnapshotStore(), trans, singleVoterConfig(id, o.Addr))
	if err != nil {
		return RecoverReport{}, fmt.Errorf("recover %s: %w", d.dir, err)
	}
	report, err := d.endRecovery(id, epoch, target)
	report.Addr = o.Addr
	for _, s := range old.Servers {
		report.Dropped = append(report.Dropped, string(s.Address))
	}
	return report, err
}

// restoreSnapshotFile restores a saved snapshot into fsm. It returns the open file, rewound to the
// start.
func restoreSnapshotFile(name string, fsm hraft.FSM) (*os.File, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, fmt.Errorf("open the snapshot: %w", err)
	}
	if err := fsm.Restore(io.NopCloser(bufio.NewReader(f))); err != nil {
		return nil, errors.Join(fmt.Errorf("%w: %s is not a snapshot that this version can read: %w", core.ErrRefused, name, err),
			f.Close())
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return nil, errors.Join(fmt.Errorf("rewind the snapshot: %w", err), f.Close())
	}
	return f, nil
}

// recoverSnapshot creates a new member from a saved snapshot that the FSM has already restored. The
// index and the term are derived from the current time, so that they exceed those of the old
// cluster and of any earlier recovery.
func (d *Disk) recoverSnapshot(saved io.Reader, o RecoverOptions, target RecoverTarget) (RecoverReport, error) {
	epoch, err := d.beginRecovery()
	if err != nil {
		return RecoverReport{}, err
	}
	now := time.Now()
	index, term := uint64(now.UnixMicro()), uint64(now.Unix())
	if err := d.StableStore().SetUint64([]byte(keyTerm), term); err != nil {
		return RecoverReport{}, fmt.Errorf("cannot store the Raft term in %s: %w", d.dir, err)
	}
	id := d.Identity().ID
	if err := d.writeSnapshot(saved, index, term, singleVoterConfig(id, o.Addr)); err != nil {
		return RecoverReport{}, fmt.Errorf("cannot write the snapshot to %s: %w", d.dir, err)
	}
	report, err := d.endRecovery(id, epoch, target)
	report.Addr = o.Addr
	return report, err
}

func (d *Disk) writeSnapshot(r io.Reader, index, term uint64, configuration hraft.Configuration) error {
	_, trans := hraft.NewInmemTransport(configuration.Servers[0].Address)
	sink, err := d.SnapshotStore().Create(hraft.SnapshotVersionMax, index, term, configuration, 1, trans)
	if err != nil {
		return err
	}
	if _, err := io.Copy(sink, r); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// beginRecovery records the new epoch before anything else changes. It reuses the epoch of an
// interrupted recovery.
func (d *Disk) beginRecovery() (epoch string, err error) {
	err = d.updateMember(func(m *member) error {
		if m.Recovering == "" {
			m.Recovering = newMemberID()
		}
		epoch = m.Recovering
		return nil
	})
	return epoch, err
}

// endRecovery atomically saves the new member ID and a new cluster ID. The new cluster ID keeps the
// old members out, because they may have applied entries that this member lacks.
func (d *Disk) endRecovery(id, epoch string, target RecoverTarget) (RecoverReport, error) {
	cluster, records := target.State()
	snapshots, err := d.SnapshotStore().List()
	if err != nil || len(snapshots) == 0 {
		return RecoverReport{}, fmt.Errorf("%s: the recovered snapshot is missing: %w", d.dir, err)
	}
	err = d.updateMember(func(m *member) error {
		if cluster != "" && m.Cluster != "" && m.Cluster != cluster && m.Recovered == "" { // the IDs may differ until a recovered epoch is in the log
			return fmt.Errorf("%w: the directory %s is inconsistent: the member file belongs to cluster %q, but the Raft data belongs to cluster %q", core.ErrRefused, d.dir, m.Cluster, cluster)
		}
		cluster = table.NewEpoch()
		m.ID, m.Cluster, m.Recovering, m.Recovered = id, cluster, "", epoch
		return nil
	})
	return RecoverReport{ID: id, Cluster: cluster, Epoch: epoch, Index: snapshots[0].Index, Records: records}, err
}

func singleVoterConfig(id, addr string) hraft.Configuration {
	return hraft.Configuration{Servers: []hraft.Server{
		{Suffrage: hraft.Voter, ID: hraft.ServerID(id), Address: membership.JoinAddr(id, addr)},
	}}
}

// configuration returns the latest Raft configuration in the directory, whether or not it is
// committed.
func (d *Disk) configuration() (hraft.Configuration, error) {
	var c hraft.Configuration
	snapshots, err := d.SnapshotStore().List()
	if err != nil {
		return c, fmt.Errorf("cannot list the snapshots: %w", err)
	}
	var after uint64
	if len(snapshots) > 0 {
		c, after = snapshots[0].Configuration, snapshots[0].Index
	}
	first, err := d.LogStore().FirstIndex()
	if err != nil {
		return c, fmt.Errorf("read the log: %w", err)
	}
	last, err := d.LogStore().LastIndex()
	if err != nil {
		return c, fmt.Errorf("read the log: %w", err)
	}
	for i := max(first, after+1, 1); i <= last; i++ {
		var log hraft.Log
		if err := d.LogStore().GetLog(i, &log); err != nil {
			return c, fmt.Errorf("cannot read log entry %d: %w", i, err)
		}
		if log.Type == hraft.LogConfiguration {
			c = hraft.DecodeConfiguration(log.Data)
		}
	}
	return c, nil
}
