package cmdline

import (
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

func TestArgumentsMustBeUTF8(t *testing.T) {
	t.Parallel()
	commands := []*cli.Command{{Name: "add", Flags: []cli.Flag{&cli.StringFlag{Name: "label"}}}}
	for _, before := range [][]string{{"add", "id"}, {"add", "--label"}, {"add", "--"}} {
		if call, err := Normalize(commands, append(slices.Clone(before), "Müller")); err != nil || !slices.Contains(call.Args, "Müller") {
			t.Errorf("%q: got %q, %v", before, call.Args, err)
		}
		if _, err := Normalize(commands, append(before, "M\xfcller")); err == nil || !strings.Contains(err.Error(), "argument 3 is not UTF-8") {
			t.Errorf("%q: got %v", before, err)
		}
	}
}
