package core

import (
	"cmp"
	"context"
	"fmt"
	"slices"
)

// listPeers returns the pods that have an open session, sorted by name. Their lists of handlers omit
// the pseudo-handlers.
func listPeers(ctx context.Context, store Store) ([]*peer, error) {
	sessions, err := store.Sessions(ctx)
	if err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	var peers []*peer
	for _, session := range sessions {
		if session.Ended {
			continue
		}
		info, err := decodePodInfo(session.Info)
		if err != nil {
			return nil, fmt.Errorf("list pods: %s: %w", session.Pod, err)
		}
		info.Handlers = slices.DeleteFunc(info.Handlers, isCapability)
		peers = append(peers, &peer{Session: session, info: info})
	}
	slices.SortFunc(peers, byName)
	return peers, nil
}

func byName(a, b *peer) int { return cmp.Or(cmp.Compare(a.Pod, b.Pod), cmp.Compare(a.ID, b.ID)) }
