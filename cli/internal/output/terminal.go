package output

import (
	"os"

	"github.com/belfry-io/belfry/internal/termtext"
)

// IsTerminal reports whether stream is a character device other than the null device.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	if err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return false
	}
	null, err := os.Stat(os.DevNull)
	return err != nil || !os.SameFile(info, null)
}

// LineFormat returns the format in which to write a job's output to stream. The output keeps its
// colors only on a terminal, and only if NO_COLOR is empty and TERM is not "dumb".
func LineFormat(stream any, lookupEnv func(string) (string, bool)) termtext.Format {
	noColor, _ := lookupEnv("NO_COLOR")
	kind, _ := lookupEnv("TERM")
	if IsTerminal(stream) && noColor == "" && kind != "dumb" {
		return termtext.Line.ANSI
	}
	return termtext.Line.Text
}
