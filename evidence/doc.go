// Package evidence defines an execution log that handlers write, and checks that log against the
// runs that were expected.
//
// The log is independent of the scheduler's own records, because a scheduler cannot prove its own
// correctness. [Check] detects triggers that ran twice, never ran or ran early. It also detects
// fencing tokens that do not increase and pods that executed nothing.
//
// [Writer] and [WriteJobs] write the log, and [Read] reads it. [Check] and [CheckAll] check it, and
// [Report.WriteText] prints the result. The format is public so that others can write their own
// checkers.
//
// # Files
//
// The log is a directory with these files:
//
//   - <pod>-<session>.jsonl has one line per execution. Each pod writes its own file. An empty file
//     shows an idle session (see [Writer.Announce]). That session began at the time in its account
//     file or, if there is none, when the empty file was last modified.
//   - <pod>-<session>.account has a pod's own report on its session and on fire times that did not
//     execute.
//   - jobs.json describes the latest test run. The pod that creates the jobs writes it.
//   - jobs-<run>.json is a copy of jobs.json that later test runs do not replace.
//
// In file names, any character other than an ASCII letter, a digit, ".", "_" or "-" is replaced
// with "_". The pod and session parts are each truncated to 100 characters. Readers should
// therefore take the pod and session from the file's contents. Readers ignore other files and
// unknown fields.
//
// # Execution lines
//
//	{"job":"job-0","fire":"2026-01-02T03:04:05Z","start":"2026-01-02T03:04:05.000412345Z","end":"2026-01-02T03:04:05.002Z",
//	 "pod":"scheduler-1","session":"s1","attempt":1,"token":7}
//
// Each execution is one line of at most 4,096 bytes. The line is written with a single system call
// before the handler returns, so it survives a process crash but not a power loss.
//
// Times are in RFC 3339 format and UTC, and come from the pod's clock. Pod names may repeat, but
// session IDs are unique. The attempt and token fields start at 1, and token is the fencing token
// of the claim. A manual trigger also has a nominal field, which holds the fire time that the
// trigger represents or the time at which it was requested.
//
// # Account lines
//
//	{"pod":"scheduler-1","session":"s1","host":"3f2a90c1b7d4","process":1,"opened":"2026-01-02T03:04:03.1Z"}
//	{"job":"job-0","fire":"2026-01-02T03:04:05Z","through":"2026-01-02T03:04:10Z","outcome":"skipped-overlap"}
//
// The first line describes the session. Each further line gives the outcome of a fire time for
// which no handler finished. If the through field is present, the line covers all fire times
// between fire and through. The optional reason field gives details.
//
// # Test runs
//
//	{"run": "20260102T030403Z", "started": "2026-01-02T03:04:03Z", "pods": 4, "jobs": [
//	  {"job": "job-0", "schedule": "every 5s", "from": "2026-01-02T03:04:05Z", "to": "2026-01-02T03:04:30Z", "attempts": 1}]}
//
// Every fire time between "from" and "to", inclusive, must be executed. The optional pods field is
// the number of participating pods. The optional attempts field is the highest attempt number that
// a trigger may reach, which is 1 for a job with no retries and "recover: abandon". The file is
// written atomically.
//
// Several test runs may share a directory. An execution belongs to the latest test run that lists
// its job with a range that covers its fire time. Failing that, it belongs to the latest test run
// that had begun by that fire time, or else to the first test run. Every execution therefore
// appears in some report. If the ranges of two test runs overlap, the later test run owns the
// shared fire times.
//
// # Checks
//
//   - Duplicates. A retry or rerun may execute a trigger again, with a higher attempt number and a
//     greater token. Executing the same attempt twice is a violation, and so is exceeding the job's
//     attempts field.
//   - Near-simultaneous starts. Two schedulers that disagree slightly on a fire time could run a
//     job at both 05.000 and 05.003, which is a duplicate although the triggers differ. Two
//     scheduled fire times can legitimately start together after a stall, so a close pair is
//     reported only if one of its fire times is unexpected.
//   - Missing executions. While a test run is in progress, only fire times older than
//     Options.Settle (two seconds by default) are required. A fire time that a pod reports as
//     skipped or lost is not missing. Such a report never excuses a duplicate.
//   - Fencing tokens. A job's tokens must increase in start order, as far as clock skew allows that
//     order to be determined. They must always increase between attempts of the same trigger.
//   - Early starts. An execution is early if it starts more than Options.Skew (10 ms by default)
//     before its fire time. For several machines, set Skew to the accuracy of their clock
//     synchronization.
//   - Spread. Every pod must execute something if there are enough triggers, as explained below.
//     Sessions with the same pod name and host count as one pod if they share a process or do not
//     overlap in time.
//   - Readability. Every line must be valid, except that a killed pod may leave a truncated last
//     line. The trigger of a truncated line counts as missing.
//
// A hash assigns triggers to pods, so n triggers leave one of p healthy pods idle with a
// probability of at most p * (1-1/p)^n. An idle pod is a violation only if that probability is at
// most one in a million, which takes 21 triggers for 2 pods, 53 for 4, 120 for 8 and 1,142 for 64.
// Several idle pods are less likely, so 23 triggers are enough to report two of four pods. Triggers
// count only if they were due after the pod started. Triggers in the same second and the same
// stripe (one of 64 shards of the jobs) count once, because they go to the same pod. The bound does
// not cover more than 8 pods under a load of 500 or more triggers per pod and second, at which the
// assignment changes only once a minute.
//
// The fire times of an "after completion" schedule are not known in advance. Such a job must be
// executed at least once, and its fire times must be at least one interval apart. The checker cannot
// detect that the job stopped later.
//
// The checker cannot detect a missing manual trigger, or a missing first attempt if a later attempt
// was logged. Lateness is the start time minus the fire time, measured over the first attempts of
// scheduled triggers.
package evidence
