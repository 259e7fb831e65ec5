package textfile

import "fmt"

// A TooLargeError reports input that exceeds the size limit, which is in bytes.
type TooLargeError struct{ Limit int64 }

// Error returns a message that includes the limit.
func (e *TooLargeError) Error() string {
	if e.Limit%(1<<20) == 0 {
		return fmt.Sprintf("the input is larger than %d MiB", e.Limit>>20)
	}
	return fmt.Sprintf("the input is larger than %d bytes", e.Limit)
}

// A NoTextError reports a line that is not UTF-8 text.
type NoTextError struct {
	Line    int
	Text    string // the line, if its problem is invalid UTF-8
	Problem string // completes a sentence that starts with "line N"
	Remedy  string
}

// Error returns the line number, the problem and the remedy.
func (e *NoTextError) Error() string {
	return fmt.Sprintf("line %d %s; %s", e.Line, e.Problem, e.Remedy)
}
