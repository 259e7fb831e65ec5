package importer

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// A unitFile is the main file of a systemd unit, or a drop-in.
type unitFile struct {
	owner  string // the unit's name, or the drop-in directory's name without ".d"
	dropIn string // the drop-in's file name; "" for a main file
	lines  []string
}

// catHeader matches the comment that systemctl cat writes above each file.
var catHeader = regexp.MustCompile(`^# ([/~]\S*[./](?:timer|service|target|socket|path|mount|slice)(?:\.d/[^/]+\.conf)?)$`)

func newUnitFile(name string, lines []string) unitFile {
	if dir, ok := strings.CutSuffix(path.Base(path.Dir(name)), ".d"); ok && path.Ext(name) == ".conf" {
		return unitFile{owner: dir, dropIn: path.Base(name), lines: lines}
	}
	return unitFile{owner: path.Base(name), lines: lines}
}

// files splits the output of systemctl cat into its files. Any other input is a single file.
func (u Unit) files() []unitFile {
	lines := strings.Split(strings.TrimSpace(u.Text), "\n")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	headers := findHeaders(lines)
	named := slices.Contains([]string{".timer", ".service", ".conf"}, path.Ext(u.Name))
	if named && (len(headers) < 2 || headers[0] != 0) {
		headers = nil // Unit files often mention a path in a comment.
	}
	var files []unitFile
	name, start := u.Name, 0
	for _, at := range headers {
		if start > 0 || slices.ContainsFunc(lines[:at], hasContent) {
			files = append(files, newUnitFile(name, lines[start:at]))
		}
		name, start = lines[at][len("# "):], at+1
	}
	return append(files, newUnitFile(name, lines[start:]))
}

// findHeaders returns the indexes of the lines that start a file. A path in the middle of a
// section, or directly below a header, is an ordinary comment.
func findHeaders(lines []string) []int {
	var headers []int
	beforeSection := true
	for i, line := range slices.Backward(lines) {
		if hasContent(line) {
			beforeSection = line[0] == '['
		} else if beforeSection && catHeader.MatchString(line) && (i == 0 || !catHeader.MatchString(lines[i-1])) {
			headers = append(headers, i)
		}
	}
	slices.Reverse(headers)
	return headers
}

func hasContent(line string) bool { return line != "" && line[0] != '#' && line[0] != ';' }

// statements returns the file's lines without comments, with continuation lines joined.
func (f unitFile) statements() []string {
	var all, pending []string
	for _, line := range append(slices.Clone(f.lines), "") {
		if line != "" && !hasContent(line) {
			continue
		}
		if continues(line) {
			pending = append(pending, line[:len(line)-1])
			continue
		}
		if line = strings.TrimSpace(strings.Join(append(pending, line), " ")); line != "" {
			all = append(all, line)
		}
		pending = nil
	}
	return all
}

// continues reports whether a line ends with an unescaped backslash.
func continues(line string) bool { return (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1 }
