package cli

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdline"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
)

func commandsForTest() []*cli.Command {
	env := newEnv(Config{})
	return newApp(env).Commands
}

func TestNormalize(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"":                                   "--help",
		"--help":                             "--help",
		"help":                               "--help",
		"help job add":                       "job add --help",
		"job":                                "job",
		"job --help":                         "job --help",
		"job add x --every 5s":               "job add --every 5s -- x",
		"job add --every 5s x":               "job add --every 5s -- x",
		"job add --every=5s x":               "job add --every=5s -- x",
		"job add x --every 1d --timeout=1w":  "job add --every 24h --timeout 168h -- x",
		"--wait 1d job get 1d":               "job get --wait 24h -- 1d",
		"job add x --handler 1d":             "job add --handler 1d -- x",
		"job add x -every 5s":                "job add -every 5s -- x",
		"job add x --every 5s -- ls --every": "job add --every 5s -- x ls --every",
		"job add x --keep -1 --replace":      "job add --keep -1 --replace -- x",
		"--backend redis job get x":          "job get --backend redis -- x",
		"job --backend redis get x":          "job get --backend redis -- x",
		"job get x --backend redis":          "job get --backend redis -- x",
		"-o json job list":                   "job list -o json",
		"--backend redis version":            "version",
		"--backend redis --wait 1s next 5s":  "next -- 5s",
		"bench":                              "bench",
		"bench --pods 2 --backend redis":     "bench --pods 2 --backend redis",
		"bench compare --pods 2,4":           "bench compare --pods 2,4",
		"bench report a b --dir c":           "bench report --dir c -- a b",
		"job import -":                       "job import -- -",
		"--version":                          "version",
		"--output json --version":            "version --output json",
		"job import - --dry-run":             "job import --dry-run -- -",
	} {
		got, err := cmdline.Normalize(commandsForTest(), strings.Fields(line))
		if err != nil {
			t.Errorf("%q: %v", line, err)
			continue
		}
		if s := strings.Join(got.Args, " "); s != want {
			t.Errorf("%q became %q, want %q", line, s, want)
		}
	}
}

func TestNormalizeRejects(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"jobs":                      `unknown command "jobs"; did you mean "job"?`,
		"run hello":                 `unknown command "run"; did you mean "job run" or "runs"?`,
		"list":                      `unknown command "list"; did you mean "job list"`,
		"pod --version":             `unknown flag --version; use "belfry version" to print the version`,
		"pod -v":                    `unknown flag -v; use "belfry version" to print the version`,
		"analyse dir":               `did you mean "analyze"?`,
		"frobnicate":                `the commands are pod, serve, demo, job`,
		"job ad x":                  `did you mean "add"?`,
		"job add x --evry 5s":       `unknown flag --evry; did you mean --every?`,
		"job add x --retry-mx=5":    `unknown flag --retry-mx; did you mean --retry-max?`,
		"pod --frobnicate":          `unknown flag --frobnicate; see --help`,
		"--every 5s job add x":      `unknown flag --every`,
		"job add x --every":         `--every needs a value`,
		"job add x --replace --at":  `--at needs a value`,
		"--backend":                 `--backend needs a value`,
		"demo --pod 3":              `did you mean --pods?`,
		"job pause x --resaon=late": `did you mean --reason?`,
	} {
		_, err := cmdline.Normalize(commandsForTest(), strings.Fields(line))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", line, err, want)
		}
		if err != nil && !cmdutil.IsType[*cmdutil.UsageError](err) {
			t.Errorf("%q: %v is not a usage error", line, err)
		}
	}
}

// FuzzNormalize checks that Normalize neither adds nor drops arguments, apart from help requests,
// flags before the command name, and durations in days or weeks.
func FuzzNormalize(f *testing.F) {
	for _, line := range []string{"job add x --every 5s", "--backend a job get -- x --b", "help", "-o=json runs a", "job add - -- -- -"} {
		f.Add(line)
	}
	commands := commandsForTest()
	hasDays := regexp.MustCompile(`[\d.][dw]`)
	f.Fuzz(func(t *testing.T, line string) {
		args := strings.Split(line, " ")
		got, err := cmdline.Normalize(commands, args)
		if err != nil || hasDays.MatchString(line) {
			return
		}
		for _, a := range got.Args {
			if a != "--" && a != "--help" && !slices.Contains(args, a) {
				t.Errorf("%q became %q: %q was added", args, got.Args, a)
			}
		}
		if cmdline.FindCommand(commands, args[0]) == nil || len(got.Path) == 0 {
			return
		}
		for _, a := range args {
			if a != "--" && !strings.Contains(a, "h") && !slices.Contains(got.Args, a) {
				t.Errorf("%q became %q: %q was dropped", args, got.Args, a)
			}
		}
	})
}

// TestBadValuesNameTheFlagAndTheRemedy checks that all invalid flag values are reported together.
func TestBadValuesNameTheFlagAndTheRemedy(t *testing.T) {
	t.Parallel()
	for line, want := range map[string][]string{
		"job add x --every five":         {`--every: "five" is not a duration; use a value such as 250ms, 30s, 1h30m or 7d`},
		"job add x --every=5":            {`--every: "5" is not a duration; use a value such as 250ms, 30s, 1h30m or 7d; for seconds, write 5s`},
		"job add x --every 1M":           {`--every: "1M" is not a duration`},
		"job add x --timeout 7d3":        {`--timeout: "7d3" is not a duration; use a value such as 250ms, 30s, 1h30m or 7d`},
		"job add x --keep many":          {`--keep: "many" is not a whole number; use a value such as 3`},
		"job add x --revision -1":        {`--revision: "-1" is not a non-negative whole number; use a value such as 3`},
		"job add x --retry-jitter half":  {`--retry-jitter: "half" is not a number; use a value such as 0.5`},
		"job add x --replace=perhaps":    {`--replace: "perhaps" is not true or false; write --replace without a value, or omit it`},
		"--wait long job list":           {`--wait: "long" is not a duration`},
		"job add x --keep a --timeout b": {`--keep: "a"`, `--timeout: "b"`},
		"next 5s -n ten":                 {`-n: "ten" is not a whole number`},
	} {
		_, err := cmdline.Normalize(commandsForTest(), strings.Fields(line))
		if err == nil {
			t.Errorf("%s: got no error", line)
			continue
		}
		if _, ok := errors.AsType[*cmdutil.UsageError](err); !ok {
			t.Errorf("%s: %v is not a usage error", line, err)
		}
		for _, w := range want {
			if !strings.Contains(err.Error(), w) {
				t.Errorf("%s: got %v, want %s", line, err, w)
			}
		}
	}
	for _, line := range []string{"job add x --every 5s --keep -1 --retry-jitter .5 --replace --dry-run=false", "job list --limit 0x10"} {
		if _, err := cmdline.Normalize(commandsForTest(), strings.Fields(line)); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
}
