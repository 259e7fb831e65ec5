package fleet

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// ListPeers returns the pods that have an open session, sorted by name. Their lists of handlers
// omit the pseudo-handlers.
func ListPeers(ctx context.Context, store storeio.Store) ([]*Peer, error) {
	sessions, err := store.Sessions(ctx)
	if err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	var peers []*Peer
	for _, session := range sessions {
		if session.Ended {
			continue
		}
		info, err := DecodeInfo(session.Info)
		if err != nil {
			return nil, fmt.Errorf("list pods: %s: %w", session.Pod, err)
		}
		info.Handlers = slices.DeleteFunc(info.Handlers, jobdef.IsCapability)
		peers = append(peers, &Peer{Session: session, Status: info})
	}
	slices.SortFunc(peers, byName)
	return peers, nil
}

func byName(a, b *Peer) int { return cmp.Or(cmp.Compare(a.Pod, b.Pod), cmp.Compare(a.ID, b.ID)) }
