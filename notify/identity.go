package notify

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// defaultName returns the name of an unnamed receiver with the given index.
func defaultName(i int) string { return strconv.Itoa(i + 1) }

// fingerprint identifies a receiver by its destination and filters. It is stored, so it is too short
// to reveal a secret URL or key.
func (r *Receiver) fingerprint() uint32 {
	var addresses []string
	if r.Mail != nil {
		addresses = r.Mail.To
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", []any{r.URL, r.RoutingKey, r.Handler, r.Body, addresses, r.Prefixes, r.Queues, r.Labels}))
	return binary.BigEndian.Uint32(sum[:])
}

// followReceivers moves the queues and alerts of each unnamed receiver whose position has changed.
func (m *state) followReceivers(receivers []Receiver) {
	before := m.Unnamed
	m.Unnamed = map[uint32]string{}
	moves := receiverMoves{}
	for i := range receivers {
		r := &receivers[i]
		if r.Name != defaultName(i) {
			continue
		}
		key := r.fingerprint()
		for m.Unnamed[key] != "" { // receivers that look alike keep their order
			key++
		}
		m.Unnamed[key] = r.Name
		if old := before[key]; old != "" && old != r.Name {
			moves[old] = r.Name
		}
	}
	if len(moves) > 0 {
		moves.apply(m)
	}
}

// receiverMoves maps the old names of receivers to their new names.
type receiverMoves map[string]string

func (moves receiverMoves) apply(m *state) {
	m.Pending = moveKeys(moves, m.Pending)
	m.Deliveries = moveKeys(moves, m.Deliveries)
	m.Tasks = moveKeys(moves, m.Tasks)
	if m.TaskPass != nil {
		m.TaskPass.Groups = moveKeys(moves, m.TaskPass.Groups)
	}
	for _, alert := range m.Alerts {
		alert.Receivers = moves.moveNames(alert.Receivers)
	}
	for _, alert := range m.Summaries {
		alert.Receivers = moves.moveNames(alert.Receivers)
	}
}

// newName returns the new name of a receiver or of the queue of a mail address. It returns false if
// the receiver is gone and another one has moved to its position.
func (moves receiverMoves) newName(name string) (string, bool) {
	receiver, _, _ := strings.Cut(name, addressInfix)
	if moved, ok := moves[receiver]; ok {
		return moved + strings.TrimPrefix(name, receiver), true
	}
	return name, !slices.Contains(slices.Collect(maps.Values(moves)), receiver)
}

func (moves receiverMoves) moveNames(names []string) []string {
	moved := names[:0] // a nil list has its own meaning, and stays nil
	for _, old := range names {
		if name, ok := moves.newName(old); ok {
			moved = append(moved, name)
		}
	}
	return moved
}

func moveKeys[V any](moves receiverMoves, byReceiver map[string]V) map[string]V {
	moved := map[string]V{}
	for old, value := range byReceiver {
		if name, ok := moves.newName(old); ok {
			moved[name] = value
		}
	}
	return moved
}
