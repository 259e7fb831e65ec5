package jobfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/belfry-io/belfry/core"
)

var (
	yamlErrorLine = regexp.MustCompile(`^yaml: line (\d+): (?s:(.*))$`)
	yamlNoAnchor  = regexp.MustCompile(`^yaml: unknown anchor '(.*)' referenced$`)
)

// yamlSyntaxError converts a YAML parser error to an error with the correct line, the likely cause
// and a remedy. The parser itself reports only what it expected, and often gives the line on which
// the enclosing value starts.
func yamlSyntaxError(data []byte, err error) error {
	if m := yamlNoAnchor.FindStringSubmatch(err.Error()); m != nil {
		lines := bytes.Split(data, []byte("\n"))
		for i, line := range lines {
			if _, value, ok := bytes.Cut(line, []byte("*"+m[1])); ok && (len(value) == 0 || strings.IndexByte(" ,]}", value[0]) >= 0) {
				return &lineError{i + 1, explainYAML(string(line), "", "there is no anchor &"+m[1])}
			}
		}
	}
	reported, problem := 1, strings.TrimPrefix(err.Error(), "yaml: ") // the parser omits the number for line 1
	if m := yamlErrorLine.FindStringSubmatch(err.Error()); m != nil {
		if n, convErr := strconv.Atoi(m[1]); convErr == nil {
			reported, problem = n, m[2]
		}
	}
	at, line, before := faultyLine(data, reported)
	if looksUnspaced(before) && !looksUnspaced(line) && strings.Contains(problem, "mapping values") {
		at, line, before = at-1, before, ""
	}
	return &lineError{at, explainYAML(line, before, problem)}
}

// faultyLine finds the first line at which data stops being valid YAML. It reparses prefixes of
// data that end near the reported line. If data is too large to parse repeatedly, it uses the
// reported line.
func faultyLine(data []byte, reported int) (at int, line, before string) {
	const (
		around  = 8
		longest = 1 << 20
	)
	ends := lineEnds(data)
	text := func(n int) string {
		if n < 1 || n > len(ends) {
			return ""
		}
		start := 0
		if n > 1 {
			start = ends[n-2]
		}
		return strings.TrimRight(string(data[start:ends[n-1]]), " \n")
	}
	at = min(reported, len(ends))
	if len(data) <= longest {
		for n := min(reported+around, len(ends)); n >= max(reported-1, 1); n-- {
			if parses(data[:ends[n-1]]) {
				at = min(n+1, len(ends))
				break
			}
			at = n
		}
	}
	for at < len(ends) && text(at) == "" {
		at++
	}
	return at, text(at), text(at - 1)
}

// lineEnds returns the offset just past the end of each line.
func lineEnds(data []byte) []int {
	var ends []int
	end := 0
	for line := range bytes.Lines(data) {
		end += len(line)
		ends = append(ends, end)
	}
	return ends
}

func parses(data []byte) bool {
	dec := yaml.NewDecoder(bytes.NewReader(data))
	for {
		var doc yaml.Node
		if err := dec.Decode(&doc); err != nil {
			return errors.Is(err, io.EOF) || yamlNoAnchor.MatchString(err.Error())
		}
	}
}

var (
	// yamlEntry splits a line into indentation, list dashes, key and value.
	yamlEntry    = regexp.MustCompile(`^(\s*)((?:- +)*)(?:([A-Za-z0-9_.$-]+|"[^"]*"|'[^']*'):(?:\s+|$))?(.*)$`)
	yamlUnspaced = regexp.MustCompile(`^\s*(?:- +)*([A-Za-z_]+):[^\s/]`)
	yamlFlowItem = regexp.MustCompile("[:\\[{,] *([@`%*&|>][^,\\]}]*)")
	yamlOddBlank = regexp.MustCompile(`^[\s-]*[\x{a0}\x{2000}-\x{200b}\x{202f}\x{3000}]|:[\x{a0}\x{2000}-\x{200b}\x{202f}\x{3000}]`)
	yamlConflict = regexp.MustCompile(`^(<<<<<<<|=======|>>>>>>>)`)
)

func looksUnspaced(line string) bool { return yamlUnspaced.MatchString(line) }

// explainYAML returns the likely cause of a syntax error in line, followed by a remedy.
func explainYAML(line, before, parser string) string {
	m := yamlEntry.FindStringSubmatch(line)
	indent, key, value := m[1], m[3], strings.TrimSpace(m[4])
	switch {
	case strings.Contains(indent, "\t"):
		return "this line is indented with a tab, which YAML does not allow; use spaces"
	case yamlOddBlank.MatchString(line):
		return "this line contains a no-break space or another special space, possibly copied from a web page; use ordinary spaces"
	case strings.HasPrefix(line, "```"):
		return "this line is a Markdown code fence; delete the lines that begin with ```"
	case yamlConflict.MatchString(line):
		return "this line is a merge conflict marker; resolve the conflict and delete the markers"
	case strings.Contains(line, "{{"):
		return "this line contains an unrendered template; render the template and import the result"
	case key == "" && looksUnspaced(line):
		name, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		return fmt.Sprintf("missing space after the colon; write %s: %s", name, shorten(rest))
	case value != "" && strings.ContainsRune("@`%*&", rune(value[0])):
		return explainReserved(key, value)
	case value != "" && value[0] == '"' && strings.Contains(parser, "escape"):
		return "a backslash in double quotes starts an escape sequence; use single quotes: " + singleQuote(strings.Trim(value, `"`))
	case value != "" && (value[0] == '"' || value[0] == '\''):
		return fmt.Sprintf("the string that starts with %c is not closed correctly; close it, and escape any quote inside it or use the other kind of quotes", value[0])
	case yamlFlowItem.MatchString(line):
		return explainReserved("", strings.TrimSpace(yamlFlowItem.FindStringSubmatch(line)[1]))
	case value != "" && (value[0] == '{' || value[0] == '['):
		return fmt.Sprintf("the value that starts with %c is not closed, or is missing a comma or quotes", value[0])
	case key != "" && strings.Contains(value, ": "):
		return fmt.Sprintf(`an unquoted string cannot contain ": "; quote the string: %s: %s`, key, singleQuote(value))
	case key != "" && strings.HasPrefix(value, "- "):
		return "a list must start on a new line; break the line after " + key + ":"
	case key != "" && before != "":
		return "the indentation does not match any previous line; align the fields of each object and the items of each list"
	case key == "" && value != "" && !strings.HasPrefix(value, "#"):
		return fmt.Sprintf("%q is not a field; write name: value, or check the quotes and brackets above", shorten(value))
	}
	return "YAML: " + parser
}

// explainReserved explains an unquoted string that starts with a character reserved by YAML. For a
// schedule, it suggests the full "cron ..." form, which needs no quotes.
func explainReserved(key, value string) string {
	problem := fmt.Sprintf("an unquoted string cannot start with %c; write ", value[0])
	if key == scheduleField {
		whole := "cron " + value + " UTC"
		if _, err := core.ParseSchedule(whole); err == nil {
			return problem + "schedule: " + whole + ", with the zone that you need"
		}
	}
	if key != "" {
		key += ": "
	}
	return problem + key + singleQuote(shorten(value))
}

// singleQuote returns text as a single-quoted YAML string.
func singleQuote(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }
