package jobtype

import "time"

// Output is the recent output of a run that is in progress.
type Output struct {
	Text  string    `json:"text"`        // at least the last 4 KiB, unmodified; may start in the middle of a line
	Wrote int64     `json:"wrote"`       // total bytes written, including the discarded bytes before Text
	At    time.Time `json:"at,omitzero"` // when the output was captured; zero if none has been published yet
}

// Since returns the run's output, starting at byte offset n. If the oldest part of the requested
// output was already discarded, Since returns the rest. The second result is the number of
// requested bytes that were discarded.
func (o *Output) Since(n int64) (text string, missed int64) {
	begins := o.Wrote - int64(len(o.Text))
	if n < begins {
		return o.Text, begins - n
	}
	return o.Text[min(n-begins, int64(len(o.Text))):], 0
}
