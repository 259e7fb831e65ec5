package jobfield

// table has a row for each field, whose columns [Field] explains. Its links are relative to
// docs/reference. ARCHITECTURE.md lists the other steps of adding a field.
//
//nolint:gochecknoglobals // constant table
var table = []Section{
	// The form lays out the first section by hand, so a new field belongs in another one.
	{"Basics", []Field{
		{
			Name: "id", Of: Jobs | Tasks, Label: "Name", Example: `"all"`, Needs: Nothing, RunWith: NotCopied,
			Help:        "The job's unique {ID}. Use slashes to group jobs.",
			Default:     required,
			TaskHelp:    "The task's {ID}, which serves as an idempotency key among tasks with the same handler.",
			TaskDefault: "a generated ID",
			Details:     "An ID can contain Unicode letters and digits, interior spaces and `._/:@+-|=#$%&!?*'()`.",
		},
		{
			Name: "schedule", Of: Jobs, Label: "Schedule", Example: `"cron 0 2 * * * Europe/Paris"`, Needs: Nothing, RunWith: NotCopied,
			Help:        "The [{schedule}](../guides/schedules.md), such as `every 5m`, `cron 0 9 * * MON-FRI Asia/Seoul`, `at 2026-01-02T03:04:05Z` or `manual`.",
			Default:     required,
			Details:     "`every 5m after completion` is a [fixed delay](../guides/schedules.md#interval-after-completion-fixed-delay), and semicolons combine [up to 16 schedules](../guides/schedules.md#several-schedules-on-one-job). A `manual` job cannot have `not_before`, `not_after`, `max_runs` or `jitter`.",
			FlagDetails: "Repeat the flag, or separate schedules with `;`, to run the job on several schedules.",
		},
		{
			Name: "handler", Of: Jobs | Tasks, Label: "Handler", Example: `"work"`, Needs: Nothing, RunWith: Copied,
			Help:        "The {name} of the [handler](../guides/handlers.md): exec, http, log, record or a handler of your program. Only pods with this handler run the job.",
			Default:     "the job's ID",
			TaskHelp:    "The {name} of the [handler](../guides/handlers.md) that runs the task.",
			TaskDefault: required,
		},
		{
			Name: "payload", Of: Jobs | Tasks, Label: "Payload", Example: `{"big":12345678901234567890,"a":null}`, Needs: Nothing, RunWith: NotCopied,
			Help:        "The handler's input, which can be any {JSON} value, such as `{\"customer\": 7}`.",
			Default:     none,
			FlagDetails: "Use @FILE to read a file, or `-` for standard input.",
		},
	}},

	{"Description and parameters", []Field{
		{
			Name: "description", Of: Jobs, Label: "Description", Example: `"a\nb"`, Needs: Nothing, RunWith: NotCopied,
			Help:      "Plain {text} to show on the job's dashboard page and in its alerts.",
			Default:   none,
			Multiline: true,
		},
		{
			Name: "runbook", Of: Jobs, Label: "Runbook", Example: `"https://example.com/"`, Needs: Nothing, RunWith: NotCopied,
			Help:    "The http or https {URL} of a runbook. The job's dashboard page and alerts link to it.",
			Default: none,
		},
		{
			Name: "params", Of: Jobs, Label: "Parameters", Example: `[{"name":"n"}]`, Needs: "params", RunWith: Copied,
			Help:    "A {list} of up to 16 [parameters](#parameters) that a manual run can set, such as `[{\"name\": \"customer\", \"default\": \"all\"}]`. A command refers to the value as `${params.customer}`. A parameter's other keys are help, required, pattern, choices and type (text, integer, boolean, date or choice). For a program, text without a pattern can have only letters, digits and `_-.,:/@+`.",
			Default: none,
		},
	}},

	{"Upstream jobs", []Field{
		{
			Name: "requires", Of: Jobs, Label: "Required jobs", Example: `["extract"]`, Needs: Nothing, RunWith: NotCopied,
			Help:    "The {ID} of each upstream job that must succeed first. [When all of them have succeeded](../guides/policies.md#wait-for-several-upstream-jobs-join), this job runs once. Its schedule must be `manual`. Each upstream job must name this job in `on_success` or `on_end`.",
			Default: none,
			Details: "In job files and on the command line, you can omit the schedule.",
		},
		{
			Name: "requires_within", Of: Jobs, Label: "Time window", Example: `"6h"`, Needs: Nothing, RunWith: NotCopied,
			Help:    "The maximum {duration} between the fire times of upstream runs that belong together, such as 6h.",
			Default: "no limit",
		},
	}},

	{"Downstream jobs", []Field{
		{
			Name: "on_success", Of: Jobs, Label: "After a success", Example: `["b"]`, Needs: Nothing, RunWith: Copied,
			Help:    "The {ID} of each [job to start](../guides/policies.md#job-chains) after a run succeeds.",
			Default: none,
		},
		{
			Name: "on_failure", Of: Jobs | Tasks, Label: "After a failure", Example: `["b","c c"]`, Needs: Nothing, RunWith: Copied,
			Help:    "The {ID} of each job to start after a run's last attempt fails, times out or is lost.",
			Default: none,
		},
		{
			Name: "on_end", Of: Jobs, Label: "After each run", Example: `["c c"]`, Needs: Nothing, RunWith: Copied,
			Help:    "The {ID} of each job to start after a run ends in any way.",
			Default: none,
		},
	}},

	{"Failure handling", []Field{
		{
			Name: "timeout", Of: Jobs | Tasks, Label: "Timeout", Example: `"10m"`, Needs: Nothing, RunWith: Copied,
			Help:    "The maximum {duration} of one attempt, such as 30s or 1h.",
			Default: "no limit",
			Common:  true,
		},
		{
			Name: "retry.max", Of: Jobs | Tasks, Label: "Retries", Example: `2`, Needs: Nothing, RunWith: Copied,
			Help:        "The maximum {number} of [retries](../guides/policies.md#retries-and-backoff) after a failure or timeout.",
			Default:     "0",
			Common:      true,
			TaskHelp:    "The maximum {number} of retries after a failure or timeout, or 0 for none. In Go, where 0 is an unset field, use `core.NoTaskRetries`.",
			TaskDefault: "20, spread over about 12 hours",
		},
		{
			Name: "retry.delay", Of: Jobs | Tasks, Label: "First retry delay", Example: `"5s"`, Needs: Nothing, RunWith: Copied,
			Help:    "The {duration} before the first retry. The delay doubles for each further retry.",
			Default: "10s",
			Zero:    positiveDuration,
		},
		{
			Name: "retry.cap", Of: Jobs | Tasks, Label: "Maximum retry delay", Example: `"1m"`, Needs: Nothing, RunWith: Copied,
			Help:    "The maximum {duration} between attempts, before jitter is applied.",
			Default: "1h, or `retry.delay` if that is longer",
			Zero:    positiveDuration,
		},
		{
			Name: "retry.jitter", Of: Jobs | Tasks, Label: "Retry jitter", Example: `0.25`, Needs: Nothing, RunWith: Copied,
			Help:    "The {fraction} by which each retry delay can vary, from 0 to 1. In Go, where 0 is an unset field, use -1 for no jitter.",
			Default: "0.1",
		},
		{
			Name: "recover", Of: Jobs, Label: "If its pod dies", Example: `"rerun"`, Needs: Nothing, RunWith: Copied,
			Help:    "The [{policy}](../guides/policies.md#crash-recovery) for a run whose pod died. It chooses between at-most-once and at-least-once execution.",
			Default: "`auto`",
			Choices: []Choice{
				{"auto", "rerun if the job has retries, and otherwise abandon"},
				{"rerun", "run it again on another pod"},
				{"abandon", "record the run as lost"},
			},
		},
		{
			Name: "disconnect", Of: Jobs, Label: "If disconnected", Example: `"stop"`, Needs: Nothing, RunWith: Copied,
			Help:    "The [{policy}](../guides/policies.md#lost-connection-to-the-backend) for a run whose pod cannot reach the backend.",
			Default: "`continue`",
			Choices: []Choice{
				{"continue", "continue the run"},
				{"stop", "stop the run, so that it never executes on two pods at once"},
			},
		},
		{
			Name: "at_most_once", Of: Tasks, Label: "At most once", Example: `true`, Needs: Nothing, RunWith: NotCopied,
			Help:    "Disable retries, and do not repeat an attempt that a shutdown or crash interrupted.",
			Default: off,
		},
	}},

	{"Placement and concurrency", []Field{
		{
			Name: "overlap", Of: Jobs, Label: "If still running", Example: `"queue"`, Needs: Nothing, RunWith: NotCopied,
			Help:    "The [{policy}](../guides/policies.md#overlapping-runs) for a run that becomes due before the previous run has ended.",
			Default: "`skip`",
			Common:  true,
			Choices: []Choice{
				{"skip", "skip the new run"},
				{"queue", "queue the new run"},
				{"allow", "run both at once"},
				{"replace", "cancel the previous run"},
			},
		},
		{
			Name: "queue", Of: Jobs | Tasks, Label: "Queue", Example: `"default"`, Needs: Nothing, RunWith: Copied,
			Help:    "The name of a {queue}. Only pods that serve it run the job or task.",
			Default: "`default`",
		},
		{
			Name: "every_pod", Of: Jobs, Label: "On every pod", Example: `"disk=ssd"`, Needs: Nothing, RunWith: Copied,
			Help:        "Run the job [on every pod](../guides/policies.md#run-on-every-pod) that has its handler and serves its queue. The value is `all`, or pod {labels} such as `disk=ssd,zone=a`.",
			Default:     "only one pod runs the job",
			FlagDetails: "Without a value, the flag selects all pods.",
		},
		{
			Name: "group", Of: Jobs | Tasks, Label: "Concurrency group", Example: `"db"`, Needs: Nothing, RunWith: Copied,
			Help:    "The {name} of a [concurrency group](../guides/policies.md#concurrency-groups), whose jobs and tasks share cluster-wide limits (see `group_limit` and `group_rate`).",
			Default: none,
		},
		{
			Name: "group_limit", Of: Jobs | Tasks, Label: "Group limit", Example: `3`, Needs: Nothing, RunWith: Copied,
			Help:    "The maximum {number} of concurrent runs in the group. If the group's jobs and tasks set different limits, the lowest applies.",
			Default: "1, or 200 with `group_rate`",
			Zero:    "use a positive limit, or omit the field for the default",
		},
		{
			Name: "group_rate", Of: Jobs | Tasks, Label: "Group rate limit", Example: `"100/1m"`, Needs: Nothing, RunWith: Copied,
			Help:    "The maximum [{rate}](../guides/policies.md#rate-limits) at which attempts start in the group, such as 100/1m or 5/s. The rates of the group's recent runs apply to all of its jobs and tasks.",
			Default: "no limit",
		},
		{
			Name: "priority", Of: Jobs | Tasks, Label: "Priority", Example: `-5`, Needs: Nothing, RunWith: Copied,
			Help:     "A {number} from -100 to 100. If a pod has several runs that are due at the same time or already claimed, it starts the highest priority first.",
			Default:  "0",
			TaskHelp: "A {number} from -100 to 100. Among [the waiting tasks of a queue](../guides/tasks.md#backlogs), the highest priority starts first.",
		},
		{
			Name: "ordered", Of: Tasks, Label: "Ordered", Example: `true`, Needs: Nothing, RunWith: NotCopied,
			Help:    "Make the later tasks of the group [wait for this task's outcome](../guides/tasks.md#run-tasks-in-order), even during its retries. It requires `group`, and limits that group to one task at a time.",
			Default: off,
		},
	}},

	{"Timing", []Field{
		{
			Name: "days_off", Of: Jobs, Label: "Excluded dates", Example: `["de"]`, Needs: Nothing, RunWith: NotCopied,
			Help:        "The name of each [{calendar}](../guides/schedules.md#holiday-calendars) that lists dates on which the job does not fire.",
			Default:     none,
			Common:      true,
			FlagDetails: "See `belfry calendar`.",
		},
		{
			Name: "not_before", Of: Jobs, Label: "Not before", Example: `"2026-01-02T03:04:05.006Z"`, Needs: Nothing, RunWith: NotCopied,
			Help:    "The earliest {time} at which the schedule fires.",
			Default: none,
		},
		{
			Name: "not_after", Of: Jobs, Label: "Not after", Example: `"2190-01-01T00:00:00Z"`, Needs: Nothing, RunWith: NotCopied,
			Help:    "The latest {time} at which the schedule fires.",
			Default: none,
		},
		{
			Name: "max_runs", Of: Jobs, Label: "Maximum runs", Example: `1000`, Needs: Nothing, RunWith: NotCopied,
			Help:    "The {number} of scheduled runs after which the job is finished.",
			Default: "no limit",
			Zero:    "omit the field for no limit, or pause the job to keep it from running",
		},
		{
			Name: "jitter", Of: Jobs, Label: "Start jitter", Example: `"30s"`, Needs: Nothing, RunWith: NotCopied,
			Help:    "The maximum {duration} by which each start is delayed, such as 5m. The delay varies from run to run, and never extends past the next fire time.",
			Default: none,
		},
		{
			Name: "claim", Of: Jobs, Label: "Claim time", Example: `"at"`, Needs: Nothing, RunWith: NotCopied,
			Help:    "The [{policy}](../guides/policies.md#early-claims) that decides when a pod claims a run. A job in a concurrency group is never claimed early.",
			Default: "`auto`",
			Choices: []Choice{
				{"auto", "claim early only if the job fires more than once a minute"},
				{"ahead", "claim slightly early, so the run starts on time"},
				{"at", "claim at the fire time, so a crash before that time loses no run"},
			},
		},
		{
			Name: "at", Of: Tasks, Label: "Start time", Example: `"2189-01-01T00:00:00Z"`, Needs: Nothing, RunWith: NotCopied,
			Help:        "The earliest start {time}. A past time means now.",
			Default:     "now",
			FlagDetails: "Give an RFC 3339 timestamp, or an offset from now such as +2h.",
		},
		{
			Name: "deadline", Of: Tasks, Label: "Deadline", Example: `"2190-01-01T00:00:00Z"`, Needs: Nothing, RunWith: NotCopied,
			Help:        "The {time} at which the task [ends unless it has succeeded](../guides/tasks.md#deadlines). It must be later than `at`.",
			Default:     none,
			FlagDetails: "Give an RFC 3339 timestamp, or an offset from now such as +2h.",
		},
		{
			Name: "unique_while_unfinished", Of: Tasks, Label: "Unique while unfinished", Example: `true`, Needs: Nothing, RunWith: NotCopied,
			Help:    "Treat the task as a duplicate [only while the stored task with its `id` is unfinished](../guides/tasks.md#unique-while-unfinished), and replace one that has succeeded or failed.",
			Default: off,
		},
		{
			Name: "debounce", Of: Tasks, Label: "Debounce", Example: `"30s"`, Needs: Nothing, RunWith: NotCopied,
			Help:    "[Replace the stored task](../guides/tasks.md#debounce) that has the same `id`. The new task starts after this {duration}, but not before `at`.",
			Default: none,
		},
		{
			Name: "max_delay", Of: Tasks, Label: "Maximum delay", Example: `"5m"`, Needs: Nothing, RunWith: NotCopied,
			Help:    "The maximum {duration} by which `debounce` can postpone the task, counted from the first request of a series.",
			Default: "ten times `debounce`",
		},
	}},

	{"Missed runs (misfires)", []Field{
		{
			Name: "misfire.mode", Of: Jobs, Label: "If missed", Example: `"all"`, Needs: Nothing, RunWith: NotCopied,
			Help:    "The [{policy}](../guides/policies.md#misfires-and-catch-up) for missed fire times (misfires).",
			Default: "`once`",
			Flag:    "misfire",
			Choices: []Choice{
				{"once", "run only the latest due fire time"},
				{"skip", "skip all missed fire times"},
				{"all", "run all missed fire times"},
			},
		},
		{
			Name: "misfire.after", Of: Jobs, Label: "Misfire threshold", Example: `"1m"`, Needs: Nothing, RunWith: NotCopied,
			Help:    "A fire time counts as missed if no pod claims it within this {duration}.",
			Default: "three times the job's interval, but at most 1m or `misfire.until`, and at least 5s",
			Zero:    positiveDuration,
		},
		{
			Name: "misfire.until", Of: Jobs, Label: "Maximum age of a missed run", Example: `"2h"`, Needs: Nothing, RunWith: NotCopied,
			Help:    "A missed fire time is skipped if it is more than this {duration} in the past.",
			Default: "no limit",
			Zero:    "use a positive duration, or omit the field for no limit; the misfire policy skip runs no missed fire time",
		},
		{
			Name: "misfire.limit", Of: Jobs, Label: "Maximum missed runs to catch up", Example: `7`, Needs: Nothing, RunWith: NotCopied,
			Help:    "The maximum {number} of missed fire times that the policy `all` runs. The older ones are skipped.",
			Default: "100",
			Zero:    "use a positive limit; the misfire policy skip runs no missed fire time",
		},
	}},

	{"Metadata and history", []Field{
		{
			Name: "labels", Of: Jobs | Tasks, Label: "Labels", Example: `{"team":"a, b=c","tier":""}`, Needs: Nothing, RunWith: Copied,
			Help:    "String {key=value} pairs, such as `team=sales`, for filtering and for routing [notifications](../guides/notifications.md).",
			Default: none,
			Flag:    "label",
		},
		{
			Name: "keep", Of: Jobs, Label: "Outcomes to keep", Example: `50`, Needs: Nothing, RunWith: NotCopied,
			Help:    "The {number} of outcomes to keep in the job's history, at most 200. Use -1 to keep none.",
			Default: "200 with `every_pod`, 5 for a job that fires more than once a minute, otherwise 20",
			Zero:    "use -1 to keep no outcomes, or omit the field for the default",
		},
		{
			Name: "retention", Of: Jobs | Tasks, Label: "Retention", Example: `"48h"`, Needs: Nothing, RunWith: Copied,
			Help:        "The {duration} for which the store keeps a finished one-off job, or a manual run with a custom payload. A failed job or run is kept for at least a week.",
			Default:     "168h (one week)",
			TaskHelp:    "The {duration} for which the finished task stays in the store. A failed task stays for at least a week.",
			TaskDefault: "24h if `id` is set. Otherwise 1h, or 1m with `discard`",
			Zero:        positiveDuration,
		},
		{
			Name: "discard", Of: Tasks, Label: "Discard", Example: `true`, Needs: Nothing, RunWith: NotCopied,
			Help:    "Remove the payload and the outcome when the task succeeds, and keep only [a small marker](../guides/tasks.md#retention-and-store-size) for deduplication.",
			Default: off,
		},
		{
			Name: "revision", Of: Jobs, Label: "Revision", Example: `12345678901234567890`, Needs: Nothing, RunWith: NotCopied,
			Help:    "The definition's revision {number}. A definition is ignored if its revision is lower than the stored revision, but revision 0 is never ignored.",
			Default: "0",
			Details: "If your program stores its jobs with `Put` at startup, raise the revision with each change, so that an old build cannot overwrite the job. `Sync` and `--jobs-file` ignore the field, because they [guard against old builds themselves](../guides/library.md#rolling-deploys).",
		},
	}},
}
