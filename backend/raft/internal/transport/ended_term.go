package transport

import "fmt"

// checkTerm returns an error if this member has left the term of a request that it is about to send.
//
// hashicorp/raft builds a request from several reads, outside its main loop. If the leader is
// deposed in between, the request mixes its log with that of its successor (hashicorp/raft issue
// 778). The library raises the term before it changes the log, so the request is consistent if the
// term is unchanged after the last read.
func (t *Transport) checkTerm(term uint64) error {
	if current := t.member.CurrentTerm(); current > term {
		return fmt.Errorf("the request of term %d was not sent, because this member has entered term %d", term, current)
	}
	return nil
}
