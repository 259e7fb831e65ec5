// The fields of the job form. Each field is [name, label, input kind or choices, hint].
import { Problem, json, instant, local } from './lib.js';

export const main = [
	['id', 'Name', 'text', 'A slash groups jobs, as in backup/db.'],
	['schedule', 'Schedule', 'text', 'A cron expression such as "0 2 * * *" (daily at 2:00), or "every 5m", "at 2027-01-02T03:04:05Z" or "manual".'],
	['zone', 'Time zone', 'text', ''],
	['handler', 'Handler', 'text', 'The name registered in your program. Only pods with this handler run the job.'],
	['payload', 'Payload', 'json', 'JSON for the handler, such as {"customer": 7}.'],
];

// Optional fields. The common ones are in usual, and the rest are in rare, grouped by topic.
export const usual = [
	['timeout', 'Timeout', 'text', 'Limit for each attempt, such as 30s or 1h. Default: none.'],
	['retry.max', 'Retries after a failure', 'number', 'Default: 0.'],
	['overlap', 'If the previous run has not finished', { skip: 'skip the new run', queue: 'queue the new run', allow: 'run both at once', replace: 'cancel the previous run' }],
	['days_off', 'Excluded dates', 'list', 'Calendar names, such as holidays. The job does not run on their dates.'],
];
export const upstream = [
	['requires', 'Required jobs', 'list', 'Job names, separated by commas. This job runs once when all of them have succeeded, so its schedule is "manual".'],
	['requires_within', 'Time window', 'text', 'Maximum time between the fire times of their runs, such as 6h. Default: no limit.'],
];
export const usage = [
	['description', 'Description', 'area', 'Shown on the page of the job and in its alerts.'],
	['runbook', 'Runbook', 'text', 'The URL of instructions, such as https://example.com/wiki/backup.'],
	['params', 'Parameters', 'json', 'A list such as [{"name": "customer", "default": "all"}], whose value a command takes as ${params.customer}. The other keys are help, required, pattern, choices and type (text, integer, boolean, date or choice).'],
];
export const rare = {
	'Downstream jobs': [
		['on_failure', 'Run after a failure', 'list', 'Job names, separated by commas.'],
		['on_success', 'Run after a success', 'list', ''],
		['on_end', 'Run after any outcome', 'list', ''],
	],
	'Placement and concurrency': [
		['queue', 'Queue', 'text', 'Only pods that serve this queue run the job. Default: "default".'],
		['every_pod', 'Run on every pod', 'text', 'Enter "all", or pod labels such as disk=ssd. By default, one pod runs each fire time.'],
		['group', 'Concurrency group', 'text', 'Jobs in a group share a cluster-wide limit on concurrent runs.'],
		['group_limit', 'Group limit', 'number', 'Default: 1, or 200 with a rate limit. If jobs in the group set different limits, the lowest applies.'],
		['group_rate', 'Group rate limit', 'text', 'Starts per duration in the whole cluster, such as 100/1m. Default: none.'],
		['priority', 'Priority', 'number', '-100 to 100. Among runs that are due at the same time or already claimed, the highest priority starts first.'],
	],
	'Timing': [
		['not_before', 'Not before', 'time', ''],
		['not_after', 'Not after', 'time', ''],
		['max_runs', 'Maximum number of runs', 'number', 'Default: unlimited.'],
		['jitter', 'Start jitter', 'text', 'Delays each start by up to this duration, such as 5m. Default: none.'],
		['claim', 'When a pod claims the run', { auto: 'automatic, based on how often the job fires', ahead: 'slightly early, so the run starts on time', at: 'at the fire time, so an earlier crash loses no run' }],
	],
	'Missed runs (misfires)': [
		['misfire.mode', 'If fire times were missed', { once: 'run only the latest due fire time', skip: 'skip all missed fire times', all: 'run all missed fire times' }],
		['misfire.after', 'Misfire threshold', 'text', 'A fire time counts as missed after this delay. Default: three intervals, from 5s to 1m.'],
		['misfire.until', 'Maximum age of a missed run', 'text', 'Older ones are skipped. Default: 24h, or until the next fire time if only the latest runs.'],
		['misfire.limit', 'Maximum missed runs to catch up', 'number', 'The most recent ones run. Default: 100.'],
	],
	'Failure handling': [
		['recover', 'If the pod dies during a run', { abandon: 'record the run as lost', rerun: 'run it again on another pod' }],
		['disconnect', 'If the pod cannot reach the store', { continue: 'continue the run', stop: 'stop the run, so it never runs twice at once' }],
		['retry.delay', 'First retry delay', 'text', 'The delay doubles with each retry. Default: 10s.'],
		['retry.cap', 'Maximum retry delay', 'text', 'Default: 1h.'],
		['retry.jitter', 'Retry jitter', 'number', 'Varies each retry delay by up to this fraction (at most 1). Empty or 0 means 0.1.'],
	],
	'Metadata and history': [
		['labels', 'Labels', 'labels', 'For example, team=sales, tier=2.'],
		['keep', 'Outcomes to keep', 'number', 'At most 200, or -1 for none. Default: 20 (5 if the job fires more than once a minute, 200 if it runs on every pod).'],
		['retention', 'Retention', 'text', 'How long a finished one-off job or a run with a custom payload is kept. Default: 168h.'],
		['revision', 'Revision', 'number', 'A definition with a lower revision never replaces one with a higher revision.'],
	],
};
export const more = [...usage, ...upstream, ...usual, ...Object.values(rare).flat()];
const fields = [...main, ...more];
export const choices = Object.fromEntries(more.filter(f => typeof f[2] === 'object').map(([name, , kind]) => [name, kind]));

// known returns the form field for the field path of an error, such as labels.team.
export const known = place => fields.find(([name]) => name === place || name === place.split(/[.[]/)[0])?.[0];

// Each kind of field has a function that formats its value and one that parses it.
const kinds = {
	list: [v => v.join(', '), text => text.split(',').map(x => x.trim()).filter(Boolean)],
	time: [v => local(Date.parse(v)), text => instant(text).toISOString()],
	labels: [
		v => Object.values(v).some(x => /[,\n]|^\s|\s$/.test(x)) ? JSON.stringify(v) : Object.entries(v).map(e => e.join('=')).join(', '),
		text => text.trim().startsWith('{') ? json(text) : Object.fromEntries(text.split(',').map(x => x.split('=')).filter(([k]) => k.trim()).map(([k, ...x]) => [k.trim(), x.join('=').trim()])),
	],
	number: [v => JSON.stringify(v), json],
	json: [v => JSON.stringify(v, null, 2), json],
};
const find = (d, name) => name.split('.').reduce((v, part) => v?.[part], d);

// typed converts a job definition to form values, keyed by field name.
export const typed = d => Object.fromEntries(fields.map(([name, , kind]) => {
	const v = find(d, name);
	return [name, v === undefined ? '' : kinds[kind] ? kinds[kind][0](v) : v];
}));

// changes returns the difference between two sets of form values as a merge patch (RFC 7396) for
// the definition d. Unchanged fields are omitted. Without d, the result is a complete definition.
export function changes(form, old, d) {
	const patch = {};
	for (const [name, , kind] of fields) {
		const text = form[name] ?? '', [top, part] = name.split('.');
		if (name === 'zone' || text === (old[name] ?? '')) continue;
		let v = d ? null : undefined;
		if (String(text).trim()) {
			try {
				v = kinds[kind] ? kinds[kind][1](text) : text;
			} catch (e) {
				throw new Problem({ errors: [{ field: name, problem: kind === 'time' ? 'invalid date or time' : e.message, remedy: name === 'params' ? 'write a list such as [{"name": "customer"}]' : e.remedy }] });
			}
		}
		if (kind === 'labels' && v && d?.labels) for (const k of Object.keys(d.labels)) v[k] ??= null;
		if (part) (patch[top] ||= {})[part] = v;
		else patch[top] = v;
	}
	return patch;
}
