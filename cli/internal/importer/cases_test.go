package importer

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/cli/handlers"
)

// An importCase is an input and the expected result of importing it.
type importCase struct {
	name       string // the extension selects the importer
	text       string // default: the named file in testdata/cases
	has, lacks string // substrings that the job file must and must not contain, separated by |
	prints     string // output of the first job's command
}

func serviceWith(lines string) string {
	return "# /x/a-b.timer\n[Timer]\nOnCalendar=daily\n\n# /x/a-b.service\n[Service]\n" + lines
}

func timerWith(lines string) string {
	return "# /x/a.service\n[Service]\nExecStart=true\n\n# /x/a.timer\n[Timer]\n" + lines
}

func cronJobWith(schedule, container string) string {
	return `{kind: CronJob, metadata: {name: a}, spec: {schedule: "` + schedule +
		`", jobTemplate: {spec: {template: {spec: {containers: [{command: [date], ` + container + `}]}}}}}}`
}

func TestCrontabImport(t *testing.T) {
	checkImports(t, []importCase{
		{name: "seconds-and-year.crontab", has: "jobs: []|more than five time fields"},
		{name: "user-column.crontab", has: "www-data is treated as a program|shop is treated as a program|deploy is treated as a program|--system"},
		{name: "option-n.crontab", prints: "tidied\n"},
		{name: "dropped.crontab", text: "MAILFROM=a\n-0 4 * * * x", has: "id: x", lacks: "numbered|env:"},
		{name: "twins.crontab", text: "@daily x a\n@daily x b", has: "id: x-2|named x are numbered in input order"},
		{name: "percent-input.crontab", prints: "hello north\nhello south\n"},
		{name: "percent-in-date.crontab", has: `ends at the first %|write \%`},
		{name: "random-open-range.crontab", has: "H(0-20) 3 * * *|H(40-59) 3 * * *"},
		{name: "six.crontab", text: "0 0 4 * * MON-FRI x", has: "more than five"},
		{name: "option.crontab", text: "0 4 * * * -x y", has: "left out: -x"},
		{name: "late-star.crontab", text: "0 4 5,*/10 * 1 x", has: "cron 0 4 5,1-31/10 * 1"},
		{name: "long-step.crontab", text: "*/60 * * * * x", has: "cron 0 * * * *"},
		{name: "settings.crontab", text: "MAILTO=ops\nRANDOM_DELAY=x\n@daily echo $MAILTO", has: "RANDOM_DELAY", prints: "ops\n"},
	})
}

func TestTimerImport(t *testing.T) {
	checkImports(t, []importCase{
		{name: "reset-of-times.units", has: "cron 0 5 * * SUN", lacks: "every 10m|OnBootSec"},
		{name: "variable-with-words.units", prints: "[--archive][--quiet][end]"},
		{name: "variable-from-file.units", prints: "[renew][-v][*]"},
		{name: "specifier-outside-command.units", has: "jobs: []|specifier %h"},
		{name: "output-to-file.units", has: "StandardOutput=truncate:/var/backups/tables.txt"},
		{name: "pulls-in-others.units", has: "snap-thin-out.service|snap-upload.service|page-somebody.service"},
		{name: "start-timeout.units", has: "id: crunch", lacks: "timeout:"},
		{name: "semicolon.units", prints: "first\nsecond\n"},
		{name: "calendar-left-out.units", has: "0 19 * * THU#1,THU#3|0 17 * * FRIL|0 23 L,L-1 * *|at 2030-06-01T00:00:00Z"},
		{name: "percent.units", text: serviceWith("Environment=A=80%%\nExecStart=printenv A"), prints: "80%\n"},
		{name: "escapes.units", text: serviceWith(`ExecStart=printf [%%s] \; ";" a\.b \xc3\xa9 %j ""`), prints: `[;][;][a\.b][é][b][]`},
		{name: "embedded.units", text: serviceWith(`ExecStart=printf [%%s] "a ${RENEW_FLAGS}'" $$X`), prints: "[a -v *'][$X]"},
		{name: "prefixes.units", text: serviceWith("Environment=A=1\nExecStart=:@echo x ${A}"), has: "argv[0]", prints: "${A}\n"},
		{name: "last-line.units", text: serviceWith(`ExecStart=echo a \`), prints: "a\n"},
		{name: "quote.units", text: serviceWith(`ExecStart=echo "a`), has: "jobs: []|unclosed quote"},
		{name: "oneshot.units", text: serviceWith("Type=oneshot\nExecStart=x\nTimeoutSec=9\nRuntimeMaxSec=1"), has: "timeout: 9s"},
		{name: "shared.units", text: serviceWith("ExecStart=printenv A\n\n# /x/service.d/a.conf\n[Service]\nEnvironment=A=1"), prints: "1\n"},
		{name: "month.units", text: timerWith("OnUnitActiveSec=1M\nOnUnitActiveSec=2M"), has: "every 730h30m", lacks: "left out"},
		{name: "two-times.units", text: timerWith("OnCalendar=daily 04:00"), has: "jobs: []"},
		{name: "no-time.units", text: timerWith("oncalendar=daily"), has: "has no OnCalendar"},
		{
			name: "unknown.units", text: timerWith("OnCalendar=daily\nOnBootSec=1\nPersistent=ja\nstray\n[New]\nKey=1"),
			has: "OnBootSec=1|Persistent=ja|stray|Key=1",
		},
	})
}

func TestCronJobImport(t *testing.T) {
	checkImports(t, []importCase{
		{name: "variable-in-variable.cronjob.yaml", has: "DB_URL contains $(DB_HOST)", lacks: "contains $(date)"},
		{name: "step-of-one.cronjob.yaml", has: "cron 0 3 * * 1 "},
		{name: "list-of-steps.cronjob.yaml", has: "cron 0 3 5 * 0-6/3,0-6/4 "},
		{name: "pod-deadline.cronjob.yaml", has: "timeout: 1m", lacks: "not imported"},
		{name: "namespaces.cronjob.yaml", has: "id: reset-2|namespace: trial|namespace: live"},
		{name: "api-list.cronjob.json", prints: "tidy\n"},
		{name: "weekend.cronjob", text: cronJobWith("0 3 * * 1-5", ""), has: "id: a", lacks: "misfire"},
		{
			name: "escapes.cronjob", prints: "[/\U0001F600][\\/]",
			text: `{"kind": "CronJob", "metadata": {"name": "a"}, "spec": {"schedule": "@daily", "jobTemplate": {"spec": {"template":
{"spec": {"containers": [{"command": ["printf", "[%s]", "\/\ud83d\ude00", "\\/"]}]}}}}}}`,
		},
		{name: "six.cronjob", text: cronJobWith("0 3 * * * *", ""), has: "requires five"},
		{name: "array.cronjob", text: "[" + cronJobWith("@daily", "") + ", {kind: Job}]", has: "id: a|not imported: Job"},
		{
			name: "unknown.cronjob", text: strings.ReplaceAll(cronJobWith("@daily", "env: [{name: A}]"), "{", "{x: 1, "),
			has: "x, metadata.x, spec.x, jobTemplate.x, job.x, template.x, pod.x, container.x, env.A.x",
		},
		{
			name: "growth.cronjob", text: cronJobWith("@daily", "env: ["+strings.Repeat("{name: A, value: $(A)$(A)},", 20)+"]"),
			has: "expand to more than",
		},
	})
}

func TestAdviceKeepsSecretsOutOfThePayload(t *testing.T) {
	const fromPod, secret = `read "$KEY" from the pod's environment`, "{name: KEY, valueFrom: {secretKeyRef: {name: app, key: key}}}"
	checkImports(t, []importCase{
		{name: "argument.cronjob", text: cronJobWith("@daily", "args: [$(KEY)], env: ["+secret+"]"), has: fromPod, lacks: "its value"},
		{name: "variable.cronjob", text: cronJobWith("@daily", "env: ["+secret+", {name: URL, value: a/$(KEY)}]"), has: fromPod, lacks: "its value"},
		{name: "env-from.cronjob", text: cronJobWith("@daily", "args: [$(KEY)], envFrom: [{secretRef: {name: app}}]"), has: fromPod, lacks: "its value"},
		{name: "file.units", text: serviceWith("ExecStart=true\nEnvironment=KEY=a\nEnvironmentFile=/etc/key"), has: "remove it from env", lacks: "file's value"},
	})
}

func TestCronJobRefusesHugeLists(t *testing.T) {
	for _, size := range []int{2 << 20, 20 << 20} {
		if _, err := CronJob(strings.NewReader(strings.Repeat("- a\n", size/4)), Options{}); err == nil {
			t.Errorf("a list of %d bytes was parsed", size)
		}
	}
}

func checkImports(t *testing.T, cases []importCase) {
	t.Helper()
	for _, c := range cases {
		t.Run(c.name, c.check)
	}
}

func (c importCase) read() (*Result, error) {
	text, opts := c.text, Options{Zone: "UTC"}
	if text == "" {
		data, err := os.ReadFile("testdata/cases/" + c.name)
		if err != nil {
			return nil, err
		}
		text = string(data)
	}
	switch {
	case strings.HasSuffix(c.name, ".crontab"):
		return Crontab(c.name, strings.NewReader(text), Guess, opts)
	case strings.HasSuffix(c.name, ".units"):
		return Timers([]Unit{{"-", text}}, opts)
	}
	return CronJob(strings.NewReader(text), opts)
}

func (c importCase) check(t *testing.T) {
	result, err := c.read()
	if err != nil || len(result.Entries) == 0 {
		t.Fatalf("no entries: %v", err)
	}
	var file strings.Builder
	if err := result.Write(&file); err != nil {
		t.Fatal(err)
	}
	for part := range strings.SplitSeq(c.has, "|") {
		if !strings.Contains(file.String(), part) {
			t.Errorf("%q is missing from\n%s", part, &file)
		}
	}
	for part := range strings.SplitSeq(c.lacks, "|") {
		if part != "" && strings.Contains(file.String(), part) {
			t.Errorf("%q appears in\n%s", part, &file)
		}
	}
	if c.prints != "" && runtime.GOOS != "windows" {
		if got := output(t, &result.Entries[0]); got != c.prints {
			t.Errorf("the job prints %q, want %q", got, c.prints)
		}
	}
}

// output runs the command of an imported job.
func output(t *testing.T, e *Entry) string {
	t.Helper()
	var p handlers.ExecPayload
	if err := e.Job.Payload.Decode(&p); err != nil || len(p.Argv) == 0 {
		t.Fatalf("no command: %v; %s", err, e.Lost)
	}
	if p.Shell {
		p.Argv = []string{"/bin/sh", "-c", p.Argv[0]}
	}
	cmd := exec.CommandContext(t.Context(), p.Argv[0], p.Argv[1:]...)
	cmd.Stdin, cmd.Env = strings.NewReader(p.Stdin), []string{"RENEW_FLAGS=-v *"}
	for name, value := range p.Env {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%q: %v", p.Argv, err)
	}
	return string(out)
}
