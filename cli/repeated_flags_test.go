package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdline"
)

// No command silently drops one of two different values of a flag.
func TestRepeatedFlags(t *testing.T) {
	t.Parallel()
	commands := newApp(newEnv(Config{})).Commands
	checked := 0
	var visit func(path []string, some []*cli.Command)
	visit = func(path []string, some []*cli.Command) {
		for _, c := range some {
			path := append(slices.Clone(path), c.Name)
			visit(path, c.Subcommands)
			for _, f := range c.Flags {
				if _, repeatable := f.(*cli.StringSliceFlag); repeatable {
					continue
				}
				name := f.Names()[0]
				first, second := "--"+name+"=0", "--"+name+"=1"
				if _, ok := f.(*cli.DurationFlag); ok {
					second += "s"
				}
				call, err := cmdline.Normalize(commands, append(slices.Clone(path), first, second))
				if refused := err != nil && strings.Contains(err.Error(), "is repeated"); !refused && !slices.Contains(call.Overridden, name) {
					t.Errorf("belfry %v %s %s is neither refused nor reported: %v", path, first, second, err)
				}
				if call, err := cmdline.Normalize(commands, append(slices.Clone(path), second, second)); err != nil || call.Overridden != nil {
					t.Errorf("belfry %v %s %[2]s: %v, overridden: %v", path, second, err, call.Overridden)
				}
				checked++
			}
		}
	}
	visit(nil, commands)
	if checked == 0 {
		t.Error("no flag was checked")
	}
}
