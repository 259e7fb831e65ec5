package jobsync

import "testing"

func TestMessagesCountPastTheirLimit(t *testing.T) {
	var m Messages
	m.add(make([]string, maxMessages-1)...)
	m.add("last", "dropped")
	m.add("dropped")
	if m.Count != maxMessages+2 || len(m.First) != maxMessages || m.First[maxMessages-1] != "last" {
		t.Errorf("got %+v", m)
	}
}
