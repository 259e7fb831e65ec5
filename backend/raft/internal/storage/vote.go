package storage

import (
	"errors"

	hraft "github.com/hashicorp/raft"
)

// The keys under which hashicorp/raft stores the current term and the latest vote.
const (
	keyTerm          = "CurrentTerm"
	keyVoteTerm      = "LastVoteTerm"
	keyVoteCandidate = "LastVoteCand"
)

// stableKeys returns all keys that hashicorp/raft uses in the stable store.
func stableKeys() []string { return []string{keyTerm, keyVoteTerm, keyVoteCandidate} }

// A voteStore makes a vote take effect atomically.
//
// hashicorp/raft stores the vote's term and then its candidate (its issue 661). A crash in between
// would turn the previous vote into a vote of the new term, for a candidate whose log was never
// compared. A voteStore writes the term last instead. A crash in between then changes only the vote
// of an earlier term, which Raft ignores because it has already stored the new current term.
//
// Only Raft's main loop may store votes.
type voteStore struct {
	hraft.StableStore

	pendingTerm uint64 // term of the vote whose candidate comes next; 0 if there is none
}

func (s *voteStore) SetUint64(key []byte, val uint64) error {
	if string(key) == keyVoteTerm {
		s.pendingTerm = val
		return nil
	}
	return s.StableStore.SetUint64(key, val)
}

func (s *voteStore) Set(key, val []byte) error {
	if string(key) != keyVoteCandidate {
		return s.StableStore.Set(key, val)
	}
	term := s.pendingTerm
	s.pendingTerm = 0
	if term == 0 {
		return errors.New("cannot store a vote without its term")
	}
	if err := s.StableStore.Set(key, val); err != nil {
		return err
	}
	return s.StableStore.SetUint64([]byte(keyVoteTerm), term)
}
