package importer

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/belfry-io/belfry/internal/base/textutil"
)

// wrappers lists programs and shell keywords that only start another program. A job is never named
// after one of them.
func wrappers() []string {
	return strings.Fields("sudo doas env nice ionice chrt timeout time exec nohup setsid chronic flock command " +
		"run-parts systemd-cat sh bash dash zsh ksh python python3 perl ruby php node java if then else do ! . source eval")
}

// preludes lists commands that only prepare for or delay the next command.
func preludes() []string {
	return []string{"sleep", "ulimit", "umask"}
}

// noName matches options, numbers, durations, assignments and redirections.
var noName = regexp.MustCompile(`^-|^[\d.]+[smhd]?$|^[A-Za-z_]\w*=|[<>]`)

// script matches the file extension of a script.
var script = regexp.MustCompile(`\.(sh|bash|py|pl|rb|php|js|jar)$`)

// nameOf derives a job ID from the main program in a command line.
func nameOf(command string) string {
	command = strings.NewReplacer("&&", " ; ", "|", " ; ", ";", " ; ", "(", " ", ")", " ", "{", " ", "}", " ").Replace(command)
	words, skip := strings.Fields(command), 0
	for i := 0; i < len(words); i++ {
		word := strings.Trim(words[i], `"'`+"`$")
		switch {
		case word == "test" || word == "[" || word == "[[": // skip a condition, up to the command that it guards
			if end := slices.Index(words[i:], ";"); end >= 0 {
				i += end
			}
		case slices.Contains(preludes(), word) && slices.Contains(words[i:], ";"):
			i += slices.Index(words[i:], ";")
		case word == "cd", word == "flock", word == "-u":
			skip = 1 // skip the argument: a directory, a lock file or a user
		case word == "" || word == ";" || noName.MatchString(word) || slices.Contains(wrappers(), path.Base(word)):
		case skip > 0:
			skip--
		default:
			if name := sanitizeID(script.ReplaceAllString(path.Base(word), "")); name != "" {
				return name
			}
		}
	}
	return "job"
}

// sanitizeID converts text to a job ID. It replaces invalid characters with hyphens and truncates
// the result to 100 bytes.
func sanitizeID(text string) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("._:@+-", r) {
			return r
		}
		return '-'
	}, text)
	return strings.Trim(textutil.Head(text, 100), "-.")
}
