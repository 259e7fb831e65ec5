package transport

import (
	"errors"
	"fmt"
	"io"

	"github.com/belfry-io/belfry/backend/raft/internal/membership"
	"github.com/belfry-io/belfry/core"
)

// A preamble follows streamByte at the start of every Raft stream. It is encoded as a version byte
// and three strings, each with a one-byte length prefix. The receiver replies with a preambleStatus
// before Raft uses the stream.
type preamble struct{ Cluster, From, To string }

const streamVersion = 1

var errStreamVersion = errors.New("unsupported raft stream version")

func appendPreamble(b []byte, p preamble) ([]byte, error) {
	b = append(b, streamVersion)
	for _, text := range []string{p.Cluster, p.From, p.To} {
		if len(text) > 255 {
			return nil, fmt.Errorf("a cluster ID or member ID is %d bytes long, but the limit is 255 bytes", len(text))
		}
		b = append(b, byte(len(text)))
		b = append(b, text...)
	}
	return b, nil
}

// readPreamble reads a preamble from r without reading past its end.
func readPreamble(r io.Reader) (preamble, error) {
	head := make([]byte, 1)
	if _, err := io.ReadFull(r, head); err != nil {
		return preamble{}, fmt.Errorf("cannot read the connection preamble: %w", err)
	}
	if head[0] != streamVersion {
		return preamble{}, fmt.Errorf("the peer uses protocol version %d: %w", head[0], errStreamVersion)
	}
	var p preamble
	for _, text := range []*string{&p.Cluster, &p.From, &p.To} {
		if _, err := io.ReadFull(r, head); err != nil {
			return preamble{}, fmt.Errorf("cannot read the connection preamble: %w", err)
		}
		b := make([]byte, head[0])
		if _, err := io.ReadFull(r, b); err != nil {
			return preamble{}, fmt.Errorf("cannot read the connection preamble: %w", err)
		}
		*text = string(b)
	}
	return p, nil
}

// validate checks that the preamble is addressed to this member and its cluster. A member without a
// cluster accepts any caller that knows its ID, because only the cluster that it asked to join can
// know that ID.
func (p preamble) validate(self membership.Identity) preambleStatus {
	switch {
	case p.To != self.ID:
		return statusWrongMember
	case self.Cluster != "" && p.Cluster != self.Cluster:
		return statusWrongCluster
	}
	return statusAccepted
}

// A preambleStatus is the one-byte reply to a preamble.
type preambleStatus byte

const (
	statusAccepted preambleStatus = iota
	statusWrongMember
	statusWrongCluster
	statusWrongVersion
	statusTLSRequired
)

// err returns the error that the dialing side reports for the status.
func (a preambleStatus) err() error {
	switch a {
	case statusAccepted:
		return nil
	case statusWrongMember:
		return fmt.Errorf("refused: %w", errWrongMember)
	case statusWrongCluster:
		return fmt.Errorf("refused: %w", errWrongCluster)
	case statusWrongVersion:
		return fmt.Errorf("refused: %w", errStreamVersion)
	case statusTLSRequired:
		return fmt.Errorf("%w: the other member requires a secret or certificates; configure the same secret or certificates on this member", core.ErrRefused)
	}
	return fmt.Errorf("the other member refused the connection with unknown status %d", byte(a))
}

// Errors for a preamble that reached the wrong destination.
var (
	errWrongMember  = errors.New("a different member is listening at that address")
	errWrongCluster = errors.New("the member at that address belongs to another cluster")
)
