package importer

import (
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/cli/handlers"
)

const noJobs = "jobs: []|left out: "

func TestGuardedServiceIsLeftOut(t *testing.T) {
	var cases []importCase
	for section, directives := range map[string]string{
		"Service": "ExecCondition=/bin/false ExecStopPost=/bin/unlock RootDirectory=/srv/jail BindPaths=/a:/b ReadOnlyPaths=/srv",
		"Unit":    "ConditionPathExists=!/etc/stop AssertHost=db1 Requires=db.service Requisite=db.service BindsTo=a.mount RequiresMountsFor=/mnt",
	} {
		for directive := range strings.FieldsSeq(directives) {
			cases = append(cases, importCase{name: directive + ".units", text: serviceWith("ExecStart=true\n[" + section + "]\n" + directive), has: noJobs + "|" + directive})
		}
	}
	checkImports(t, append(cases, []importCase{
		{name: "on-timer.units", text: timerWith("OnCalendar=daily\n[Unit]\nConditionHost=db1"), has: noJobs + "|ConditionHost=db1"},
		{name: "drop-in.units", text: serviceWith("ExecStart=true\n\n# /x/a-b.service.d/a.conf\n[Unit]\nConditionACPower=true"), has: noJobs},
		{name: "no-main-file.units", text: "# /x/a.timer\n[Timer]\nOnCalendar=daily\n\n# /x/a.service.d/a.conf\n[Service]\nExecStart=true", has: noJobs + "only drop-ins"},
		{name: "reset.units", text: serviceWith("ExecStart=true\nExecCondition=false\nExecCondition="), has: "id: a-b", lacks: "left out"},
		{name: "own-service.units", text: "# /x/a.timer\n[Unit]\nRequires=a.service\n[Timer]\nOnCalendar=daily\n\n# /x/a.service\n[Service]\nExecStart=true", has: "id: a", lacks: "left out"},
		{name: "network.units", text: serviceWith("ExecStart=true\n[Unit]\nRequires=network-online.target"), has: "id: a-b", lacks: "left out"},
	}...))
}

func TestGuardedCronJobIsLeftOut(t *testing.T) {
	plain := cronJobWith("@daily", "")
	with := func(before, field string) string { return strings.Replace(plain, before, field+", "+before, 1) }
	checkImports(t, []importCase{
		{name: "init.cronjob", text: with("containers:", "initContainers: [{name: verify}]"), has: noJobs + "|verify"},
		{name: "sidecar.cronjob", text: cronJobWith("@daily", "name: a}, {name: proxy"), has: noJobs + "|proxy"},
		{name: "gate.cronjob", text: with("containers:", "schedulingGates: [{name: a}]"), has: noJobs},
		{name: "suspended-template.cronjob", text: with("template:", "suspend: true"), has: noJobs},
		{name: "no-pods.cronjob", text: with("template:", "parallelism: 0"), has: noJobs},
		{name: "deadline.cronjob", text: with("jobTemplate:", "startingDeadlineSeconds: 0"), has: noJobs},
		{name: "forbid.cronjob", text: with("jobTemplate:", "concurrencyPolicy: Forbid"), has: "overlap: queue", lacks: "left out"},
	})
}

func TestRelativePathNeedsADirectory(t *testing.T) {
	checkImports(t, []importCase{
		{name: "dot.crontab", text: "@daily find . -delete", has: noJobs + "|set HOME"},
		{name: "program.crontab", text: "@daily bin/clean", has: noJobs},
		{name: "argument.crontab", text: "@daily /bin/rm -r ../cache", has: noJobs},
		{name: "home.crontab", text: "HOME=/home/a\n@daily find . -delete", has: "dir: /home/a", lacks: "left out"},
		{name: "cd.crontab", text: "@daily cd /srv && ./clean", has: "id: clean", lacks: "left out"},
		{name: "late-cd.crontab", text: "@daily find . -delete; cd /srv", has: noJobs},
		{name: "relative-cd.crontab", text: "@daily cd cache; rm -r *", has: noJobs},
		{name: "named-cd.crontab", text: "@daily ./ci-cd.sh", has: noJobs},
		{name: "nested-cd.crontab", text: "@daily cd /srv && cd app && ./clean", has: "handler: exec", lacks: "left out"},
		{name: "source.crontab", text: "@daily . /etc/profile; /opt/clean", has: "handler: exec", lacks: "left out"},
		{name: "dot.units", text: serviceWith("ExecStart=find . -delete"), has: noJobs + "|WorkingDirectory"},
		{name: "home.units", text: serviceWith("ExecStart=clean\nWorkingDirectory=~"), has: noJobs},
		{name: "dot.cronjob", text: cronJobWith("@daily", "args: [./x]"), has: noJobs + "|workingDir"},
	})
}

func TestMissingVariableStopsTheCommand(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the command needs /bin/sh")
	}
	for _, argument := range []string{"${DIR}/", "$FLAGS"} {
		result, err := Timers([]Unit{{"-", serviceWith("EnvironmentFile=/etc/a\nExecStart=echo started " + argument)}}, Options{Zone: "UTC"})
		if err != nil {
			t.Fatal(err)
		}
		var p handlers.ExecPayload
		if err := result.Entries[0].Job.Payload.Decode(&p); err != nil {
			t.Fatal(err)
		}
		cmd := exec.CommandContext(t.Context(), "/bin/sh", "-c", p.Argv[0])
		cmd.Env = []string{}
		if out, err := cmd.Output(); err == nil || len(out) > 0 {
			t.Errorf("%q printed %q, %v", p.Argv, out, err)
		}
	}
}
