package importer

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/textfile"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// A Kind specifies whether a file is a user crontab or a system crontab.
type Kind int

// These are the values of [Kind].
const (
	Guess  Kind = iota // detect the kind from the path, or from lines with the user root
	User               // output of crontab -l: the command follows the time fields
	System             // /etc/crontab and /etc/cron.d: a user name precedes the command
)

// A crontabParser holds the state for parsing one crontab. Each setting applies to the lines below
// it.
type crontabParser struct {
	opts     Options
	system   bool
	guessed  bool // the caller did not specify the Kind
	env      map[string]string
	settings map[string]string // all settings, including those that configure cron
	zone     string            // CRON_TZ
	delay    time.Duration
	silent   bool // MAILTO is empty for all commands
	direct   bool // a command runs without a shell
	result   Result
}

var (
	setting = regexp.MustCompile(`^("[^"]*"|'[^']*'|[^\s"'=]+)\s*=\s*(.*)$`)
	entry   = regexp.MustCompile(`^-?(@\S+|(?:\S+\s+){4}\S+)\s+(.+)$`)
	user    = regexp.MustCompile(`^([A-Za-z_][\w.-]*\$?)(?::[\w.-]+)?(?:/[\w.-]+)?\s+(.+)$`)
	// maybeUser matches a possible user name followed by a word that could start a command.
	maybeUser = regexp.MustCompile(`^([A-Za-z_][\w.-]*)\s+[A-Za-z_/.~$\[({"':]`)
	option    = regexp.MustCompile(`^(-[nqs]+)\s+(.+)$`)
	asRoot    = regexp.MustCompile(`(?m)^[ \t]*-?(?:@\S+|(?:[^\s#]\S*[ \t]+){4}\S+)[ \t]+root[ \t]+[^-\s]`)
)

// commonPrograms lists common commands that must not be mistaken for user names.
func commonPrograms() []string {
	return strings.Fields("cd test echo printf find rm cp mv cat touch tar curl wget rsync date " +
		"systemctl export for while")
}

// Crontab converts a crontab to jobs. The name argument is the file's path, or "" if it has none.
//
// Variables, SHELL, CRON_TZ and "%" input are converted, but @reboot and lines with more than five time
// fields are not. An absolute path with literal arguments runs without a shell, so a script needs a "#!"
// line. All other commands, and all commands under a SHELL other than /bin/sh, keep their shell.
func Crontab(name string, r io.Reader, kind Kind, opts Options) (*Result, error) {
	data, err := textfile.ReadAll(r, MaxLength)
	if err != nil {
		return nil, err
	}
	text := string(data)
	folder := filepath.ToSlash(filepath.Dir(name))
	t := &crontabParser{opts: opts, guessed: kind == Guess, env: make(map[string]string), settings: make(map[string]string)}
	t.system = kind == System ||
		kind == Guess && (filepath.Base(folder) == "cron.d" || name == "/etc/crontab" || asRoot.MatchString(text))
	number := 0
	for line := range strings.Lines(text) {
		number++
		line = strings.TrimLeft(strings.TrimRight(line, "\n"), " \t")
		if line == "" || line[0] == '#' {
			continue
		}
		if m := setting.FindStringSubmatch(line); m != nil {
			t.set(unquote(m[1]), unquote(m[2]))
			continue
		}
		e := Entry{From: fmt.Sprintf("line %d", number), Text: line}
		if err := t.read(&e, line); err != nil {
			return nil, fmt.Errorf("%s: %w", e.From, err)
		}
		t.result.Entries = append(t.result.Entries, e)
	}
	t.remarks()
	t.result.finalize(opts)
	return &t.result, nil
}

func unquote(text string) string {
	text = strings.TrimSpace(text)
	if n := len(text); n > 1 && (text[0] == '"' || text[0] == '\'') && text[n-1] == text[0] {
		return text[1 : n-1]
	}
	return text
}

// set applies a setting such as PATH=/usr/bin.
func (t *crontabParser) set(name, value string) {
	t.settings[name] = value
	switch name {
	case "CRON_TZ":
		t.zone = value
	case "MAILTO":
		t.silent = value == "" && (t.silent || len(t.result.Entries) == 0)
	case "MAILFROM", "CONTENT_TYPE", "CONTENT_TRANSFER_ENCODING": // these affect only cron's mail
	case "RANDOM_DELAY": // a cronie setting, in minutes
		var ok bool
		if t.delay, ok = timetext.Duration(value + "m"); !ok {
			t.result.Differs = append(t.result.Differs, fmt.Sprintf("RANDOM_DELAY=%q is not a number of minutes and is ignored", value))
		}
	default:
		t.env[name] = value
	}
}

// read converts a line that schedules a command. It records problems with the line in e. It returns
// an error only if the time zone is missing, because that affects the whole file.
func (t *crontabParser) read(e *Entry, line string) error {
	m := entry.FindStringSubmatch(line)
	if m == nil {
		e.Lost = "the line is neither a setting nor five time fields followed by a command"
		return nil
	}
	times, command := m[1], m[2]
	if extraField.MatchString(command) {
		e.Lost = extraFields
		return nil
	}
	if command = cutOptions(e, t.cutUser(e, cutOptions(e, command))); e.Lost != "" {
		return nil
	}
	if strings.EqualFold(times, "@reboot") {
		e.Lost = "@reboot is not supported because a cluster has no single boot time; start this command on the machine, for example with a systemd service"
		return nil
	}
	zone := cmp.Or(t.zone, t.opts.Zone)
	if zone == "" {
		return ErrZone
	}
	e.Job.ID = nameOf(command)
	e.Job.Schedule = core.Cron(crontabTimes(e, times), zone)
	e.Job.Jitter = t.delay
	t.command(e, command)
	return nil
}

// cutUser removes the user column of a system crontab.
func (t *crontabParser) cutUser(e *Entry, command string) string {
	if !t.system {
		who := maybeUser.FindStringSubmatch(command)
		if who != nil && t.guessed && !slices.Contains(wrappers(), who[1]) && !slices.Contains(commonPrograms(), who[1]) {
			e.remark("%s is treated as a program; if it is the user that the command ran as, add --system", who[1])
		}
		return command
	}
	who := user.FindStringSubmatch(command)
	if who == nil {
		e.Lost = "expected a user and a command after the time fields; if this is a user crontab, add --system=false"
		return command
	}
	e.remark("the command ran as %s; belfry runs it as the pod's user", strings.Fields(command)[0])
	return who[2]
}

// cutOptions removes the options of cronie and the BSDs. They suppress mail, logging or overlapping
// runs, so a job needs none of them.
func cutOptions(e *Entry, command string) string {
	for m := option.FindStringSubmatch(command); m != nil; m = option.FindStringSubmatch(command) {
		command = m[2]
	}
	if strings.HasPrefix(command, "-") {
		e.Lost = strings.Fields(command)[0] + " is neither a command nor a known cron option before a command"
	}
	return command
}

// command sets a payload that runs the command line, in the crontab's shell if it needs one.
func (t *crontabParser) command(e *Entry, whole string) {
	line, input := cutInput(whole)
	if strings.Count(line, "%") < strings.Count(whole, "%") {
		e.remark(`as in cron, the command ends at the first %% and the rest is its standard input; write \%% for a literal percent sign`)
	}
	if input != "" && !strings.HasSuffix(input, "\n") {
		input += "\n"
	}
	if continues(line) {
		e.leaveOut("the command ends with a backslash, but cron does not join the next line to it; write the command on one line")
	}
	p := handlers.ExecPayload{Argv: []string{line}, Shell: true, Stdin: input, Env: maps.Clone(t.env), Dir: t.env["HOME"]}
	for name, value := range t.settings {
		if strings.Contains(line, "$"+name) || strings.Contains(line, "${"+name) {
			p.Env[name] = value
		}
	}
	switch shell := t.env["SHELL"]; shell {
	case "", "/bin/sh":
		delete(p.Env, "SHELL")
		if argv := plainCommand(line); argv != nil {
			p.Argv, p.Shell = argv, false
			t.direct = true
		}
	default:
		p.Argv, p.Shell = []string{shell, "-c", line}, false
	}
	e.requireDir(p.Dir, line, "use absolute paths, or set HOME in the crontab")
	e.setCommand(p)
}

// cutInput splits a crontab command at the first unescaped %. The rest of the line is the command's
// standard input, in which each further unescaped % is a newline.
func cutInput(line string) (command, input string) {
	var before, after strings.Builder
	part := &before
	for i := 0; i < len(line); i++ {
		switch {
		case line[i] == '\\' && i+1 < len(line) && line[i+1] == '%':
			part.WriteByte('%')
			i++
		case strings.HasPrefix(line[i:], `\\`): // The second backslash escapes nothing.
			part.WriteString(`\\`)
			i++
		case line[i] == '%' && part == &before:
			part = &after
		case line[i] == '%':
			part.WriteByte('\n')
		default:
			part.WriteByte(line[i])
		}
	}
	return strings.TrimRight(before.String(), " \t"), after.String()
}

// remarks adds the differences from cron that apply to every job in the crontab.
func (t *crontabParser) remarks() {
	if len(t.result.Entries) == 0 {
		return
	}
	add := func(text string) { t.result.Differs = append(t.result.Differs, text) }
	add("cron started a command even if its previous run was still active, but belfry skips that fire time; set overlap: allow to run both")
	add(misfireRemark)
	add(t.opts.placementRemark())
	if t.env["HOME"] == "" {
		add("cron ran commands in the user's home directory, but belfry runs them in the pod's working directory; set dir in the payload to change that")
	}
	if t.direct {
		add("commands that need no shell run directly, so a script that they name must begin with a line such as #!/bin/sh")
	}
	if !t.silent {
		add("belfry does not mail a job's output; use belfry runs to see it")
	}
	if t.env["TZ"] != "" {
		add("as in cron, TZ affects only the commands' environment and not the fire times; use CRON_TZ to set the schedule's time zone")
	}
}
