// Package timing reports durations that a test has measured in real time. Such a duration depends
// on the machine and its load, so it is a figure and never decides whether the test passes.
package timing

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"
)

// FileVariable is the environment variable that names the file to which figures are appended. The
// test targets of the Makefile set it, and print the file when the tests have ended.
const FileVariable = "BELFRY_FIGURES"

// Report records how long something took, beside the target for an idle machine.
func Report(t testing.TB, what string, took, target time.Duration) {
	t.Helper()
	verdict := "within"
	if took > target {
		verdict = "ABOVE"
	}
	Reportf(t, "%s: %v, %s the target of %v", what, took.Round(time.Millisecond), verdict, target)
}

// Reportf records another figure that depends on timing, such as a number of late runs.
func Reportf(t testing.TB, format string, args ...any) {
	t.Helper()
	figure := fmt.Sprintf(format, args...)
	t.Log("figure: " + figure)
	if path := os.Getenv(FileVariable); path != "" {
		if err := appendLine(path, t.Name()+": "+figure); err != nil {
			t.Errorf("record a figure in the file named by %s: %v", FileVariable, err)
		}
	}
}

// appendLine uses a single write, so that the lines of concurrent tests do not mix.
func appendLine(path, line string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(line + "\n")
	return errors.Join(err, f.Close())
}
