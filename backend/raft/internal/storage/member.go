package storage

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/fsync"
)

const (
	memberFormat   = 1
	memberName     = "member.json"
	memberTempName = "member.json.tmp" // renamed to member.json; a leftover from a crash is ignored
	memberIDLen    = 16                // base32 characters of 5 bits each
)

// A member is the content of member.json, which identifies the owner of a data directory. The ID is
// created with the directory. A member that loses its directory therefore gets a new ID, and cannot
// vote twice under the old one.
type member struct {
	Format  int       `json:"format"`
	ID      string    `json:"id"`
	Cluster string    `json:"cluster,omitempty"` // empty until the member bootstraps or joins a cluster
	Made    time.Time `json:"made"`

	// Recovering is the new epoch of a recovery in progress. While it is set, the directory belongs
	// to neither the old nor the new cluster. Recovered is the epoch of a finished recovery, and is
	// cleared once that epoch is in the log.
	Recovering string `json:"recovering,omitempty"`
	Recovered  string `json:"recovered,omitempty"`

	Sum string `json:"sum"` // CRC-32C of the other fields, in hexadecimal
}

// newMember returns a member with a new random ID.
func newMember(now time.Time) member {
	return member{Format: memberFormat, ID: newMemberID(), Made: now.UTC().Truncate(time.Second)}
}

func newMemberID() string {
	return strings.ToLower(rand.Text()[:memberIDLen])
}

// encode returns the content of member.json.
func (m member) encode() ([]byte, error) {
	m.Format = memberFormat
	sum, err := m.checksum()
	if err != nil {
		return nil, err
	}
	m.Sum = sum
	b, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("cannot encode the member file: %w", err)
	}
	return append(b, '\n'), nil
}

// checksum returns the checksum of the field values. It does not depend on the file's formatting.
func (m member) checksum() (string, error) {
	m.Sum = ""
	b, err := json.Marshal(m)
	if err != nil {
		return "", fmt.Errorf("cannot encode the member file: %w", err)
	}
	return fmt.Sprintf("%08x", crc32.Checksum(b, castagnoli())), nil
}

var errMemberCorrupt = errors.New("the file is corrupt")

// decodeMember parses and verifies the content of member.json. Its error is errMemberCorrupt or
// core.ErrFormat.
func decodeMember(b []byte) (member, error) {
	var m member
	if err := json.Unmarshal(b, &m); err != nil {
		return member{}, fmt.Errorf("%w: %w", errMemberCorrupt, err)
	}
	if m.Format > memberFormat {
		return member{}, fmt.Errorf("%w: the file has format %d, but this version supports format %d", core.ErrFormat, m.Format, memberFormat)
	}
	sum, err := m.checksum()
	if err != nil {
		return member{}, fmt.Errorf("%w: %w", errMemberCorrupt, err)
	}
	if sum != m.Sum || m.Format != memberFormat || len(m.ID) != memberIDLen {
		return member{}, errMemberCorrupt
	}
	return m, nil
}

// readMember reads member.json from dir. It returns fs.ErrNotExist if the file is missing.
func readMember(dir string) (member, error) {
	b, err := os.ReadFile(filepath.Join(dir, memberName))
	if err != nil {
		return member{}, fmt.Errorf("cannot read the member file: %w", err)
	}
	return decodeMember(b)
}

// writeMember replaces member.json atomically and durably.
func writeMember(dir string, m member) error {
	b, err := m.encode()
	if err != nil {
		return err
	}
	temp := filepath.Join(dir, memberTempName)
	if err := writeSynced(temp, b); err != nil {
		return err
	}
	if err := os.Rename(temp, filepath.Join(dir, memberName)); err != nil {
		return fmt.Errorf("cannot replace the member file: %w", err)
	}
	return fsync.Dir(dir)
}

func writeSynced(name string, b []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return fmt.Errorf("write: %w", err)
	}
	_, err = f.Write(b)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}

// exists reports whether a file or directory with the given name exists.
func exists(name string) (bool, error) {
	_, err := os.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("cannot check whether a file exists: %w", err)
	}
	return true, nil
}
