package manual

import (
	"reflect"
	"regexp"
	"strings"
	"testing"
)

// A page holds the parts of a Markdown page that the test uses.
type page struct {
	commands []command
	files    map[string]string // the YAML blocks that start with their file's name
	programs []string          // the names that the page runs as ./NAME
}

// A command is a line of a console block that starts with a prompt.
type command struct {
	line   int
	text   string
	header string // the first line of output that the page shows, if any
}

var (
	notRun   = regexp.MustCompile(`^<!-- not run: .+ -->$`)
	fileName = regexp.MustCompile(`^# ([\w-]+\.yaml)$`)
	program  = regexp.MustCompile(`[^.]\./([\w-]+)`) // not a link such as ../guides
)

func parsePage(text string) page {
	p := page{files: map[string]string{}}
	for _, m := range program.FindAllStringSubmatch(text, -1) {
		p.programs = append(p.programs, m[1])
	}
	lines := strings.Split(text, "\n")
	for start := 0; start < len(lines); start++ {
		indent, language, opens := strings.Cut(lines[start], "```")
		if !opens {
			continue
		}
		var block []string
		for _, line := range lines[start+1:] {
			if strings.TrimSpace(line) == "```" {
				break
			}
			block = append(block, strings.TrimPrefix(line, indent))
		}
		marked := start > 0 && notRun.MatchString(strings.TrimSpace(lines[start-1]))
		switch {
		case language == "console" && !marked:
			p.commands = append(p.commands, parseCommands(block, start+2)...)
		case language == "yaml":
			if m := fileName.FindStringSubmatch(block[0]); m != nil {
				p.files[m[1]] = strings.Join(block, "\n") + "\n"
			}
		}
		start += len(block) + 1
	}
	return p
}

// parseCommands returns the commands of a console block that begins at the given line of its page.
func parseCommands(block []string, firstLine int) []command {
	var commands []command
	for i, line := range block {
		text, typed := strings.CutPrefix(line, "$ ")
		if !typed {
			continue
		}
		c := command{line: firstLine + i, text: text}
		if i+1 < len(block) && !strings.HasPrefix(block[i+1], "$ ") {
			c.header = block[i+1]
		}
		commands = append(commands, c)
	}
	return commands
}

func TestParsePage(t *testing.T) {
	t.Parallel()
	text := strings.ReplaceAll(`1. A step that runs ./report, as [a guide](../guides/jobs.md) explains:

   '''console
   $ first
   HEADER
   row
   $ second
   '''

<!-- not run: needs another machine -->
'''console
$ marked
'''
'''yaml
# jobs.yaml
jobs: []
'''
'''yaml
# only a comment
'''
'''text
$ not a console
'''
`, "'''", "```")
	want := page{
		commands: []command{{line: 4, text: "first", header: "HEADER"}, {line: 7, text: "second"}},
		files:    map[string]string{"jobs.yaml": "# jobs.yaml\njobs: []\n"},
		programs: []string{"report"},
	}
	if got := parsePage(text); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
