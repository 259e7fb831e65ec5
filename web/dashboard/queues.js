// The overview of the queues: their problems, their counts, and a chart of depth and throughput.
import { h, search, mark, rel, span, now, plural, button, cap } from './lib.js';
import { advice, readable } from './advice.js';

export const states = ['ready', 'waiting', 'running', 'scheduled', 'retrying', 'failed'];
export const tasksLink = view => '#/tasks?' + search(view);
export const total = (queues, ...fields) => queues.reduce((sum, q) => fields.reduce((n, field) => n + q[field], sum), 0);

// count formats a number of tasks, and marks it if one of the queues has only lower bounds.
export const count = (n, queues) => n.toLocaleString('en') + (n > 0 && queues.some(q => q.at_least) ? '+' : '');

// The chart shows what this tab has seen. It starts with one minute and grows to ten.
const minWindow = 6e4, maxWindow = 6e5;
const history = new Map();

// record adds a sample of each queue to the chart.
export function record(queues) {
	const time = now();
	for (const q of queues) {
		const kept = (history.get(q.name) || []).filter(s => s.time > time - maxWindow);
		history.set(q.name, [...kept, { time, depth: q.ready + q.waiting, out: q.out, busy: total([q], 'ready', 'waiting', 'running', 'retrying') > 0 || q.out > 0 }]);
	}
}

// isBusy reports whether a queue has had work in any sample of its chart. A queue
// that empties between bursts therefore keeps its position in the list.
const isBusy = q => history.get(q.name).some(s => s.busy);

// Up to this many idle queues have their full rows when they are unfolded.
const fewQueues = 6;

export function overview(queues, view) {
	if (!queues.length) return h('p.lead', 'Counts need a token whose scope names a queue.');
	const shown = q => q.name === view.queue || q.rate || isBusy(q);
	const idle = queues.filter(q => !shown(q)), due = total(queues, 'ready', 'waiting');
	return [
		h('p.lead', `${count(due, queues)} due and ${count(total(queues, 'running'), queues)} running in ${plural(queues.length, 'queue')}`),
		h('ul.needs', { 'aria-label': 'Problems' }, queues.map(q => q.problems.map(p => problem(q, p)))),
		h('ul.queues', { 'aria-label': 'Queues' }, queues.filter(shown).sort((a, b) => isBusy(b) - isBusy(a)).map(q => queue(q, view))),
		idle.length > 0 && idleQueues(idle, view),
	];
}

// idleQueues folds away the queues without work, so that the list of tasks stays in sight.
function idleQueues(idle, view) {
	const failing = idle.filter(q => q.failed > 0).length;
	const name = (q, i) => [i > 0 && ', ', h('a', { href: tasksLink({ queue: q.name }) }, q.name), q.failed > 0 && ` (${count(q.failed, [q])} failed)`];
	return h('details.rest', { 'data-k': 'idle' },
		h('summary', plural(idle.length, 'idle queue'), failing > 0 && `, ${failing} with failed tasks`),
		idle.length > fewQueues ? h('p.soft', idle.map(name)) : h('ul.queues', { 'aria-label': 'Idle queues' }, idle.map(q => queue(q, view))));
}

function problem(q, p) {
	const stranded = { state: q.ready > 0 ? 'ready' : 'waiting', queue: q.name, handler: p.handler };
	return h('li', { 'data-k': `${q.name} ${p.handler}` },
		mark('unserved', true),
		h('div',
			h('h2.title', h('a', { href: tasksLink(stranded) }, `${count(p.tasks, [q])} ${p.tasks === 1 ? 'task' : 'tasks'} cannot start`)),
			h('p', readable(cap(p.problem))),
			h('p.soft', 'To fix it, ', advice(p.remedy, p.remedy_parts), '.')),
		h('div.acts', button('Cancel tasks', 'bulk', { 'data-action': 'cancel', 'data-queue': q.name, 'data-handler': p.handler })));
}

function queue(q, view) {
	const cell = state => h('a' + (q[state] === 0 ? '.soft' : state === 'failed' ? '.bad' : ''),
		{ href: tasksLink({ state, queue: q.name }), 'aria-current': view.queue === q.name && view.state === state && 'true' },
		h('b', count(q[state], [q])), h('span', state));
	return h('li', { 'data-k': q.name },
		h('div', h('h2.title', q.name, h('span', plural(q.pods, 'pod'))), h('p', outlook(q)), notes(q), rateLimit(q)),
		h('div.counts', states.map(cell)),
		chart(q));
}

function rateLimit(q) {
	const action = (text, what) => button(text, what, { 'data-k': what, 'data-queue': q.name, 'data-rate': q.rate, 'aria-label': `${text} of queue ${q.name}` });
	return [
		q.rate && h('p', h('b.late', `Rate ${q.rate}`)),
		h('p.acts', action('Set rate', 'setQueueRate'), q.rate && action('Clear rate', 'clearQueueRate')),
	];
}

// outlook says when the backlog ends.
function outlook(q) {
	if (q.held) return h('span.late', 'On hold');
	if (q.ready + q.waiting === 0) return 'No backlog';
	if (q.drain_ms) return `Backlog ends in about ${span(q.drain_ms < 6e4 ? q.drain_ms : Math.round(q.drain_ms / 6e4) * 6e4)}`;
	if (q.group_held) return h('span.late', 'A group is on hold');
	if (q.throttled) return 'Waiting for the rate limit';
	if (q.out === 0) return h('span' + (q.runnable > 0 ? '.late' : ''), q.runnable > 0 ? 'No task is starting' : 'Waiting for groups');
	if (q.in < q.out) return 'Backlog is shrinking';
	return q.in > q.out ? h('span.late', 'Backlog is growing') : 'Backlog is steady';
}

const rate = n => n.toLocaleString('en', { maximumFractionDigits: n < 10 ? 1 : 0 }) + '/s';

const notes = q => [
	`${rate(q.in)} in, ${rate(q.out)} out`,
	q.oldest_ready && ['Oldest task due ', rel(q.oldest_ready)],
	q.margin && `Counts are within ${q.margin.toLocaleString('en')}`,
	q.at_least && 'Counts are lower bounds',
].filter(Boolean).map(note => h('p.soft', note));

// chart draws the due tasks as an area, and the starts per second as a line. Each has its own scale
// from zero to its peak.
function chart(q) {
	const samples = history.get(q.name), end = samples.at(-1).time, length = Math.max(minWindow, end - samples[0].time);
	const peak = field => Math.max(...samples.map(s => s[field]));
	const x = sample => (100 - 100 * (end - sample.time) / length).toFixed(2);
	const line = (field, height) => {
		const top = peak(field) || 1;
		return 'M' + samples.map(s => `${x(s)} ${(100 - height * s[field] / top).toFixed(1)}`).join('L');
	};
	const due = `due, peak ${peak('depth').toLocaleString('en')}`, out = `out, peak ${rate(peak('out'))}`;
	return h('figure.chart',
		h('svg', { viewBox: '0 0 100 100', preserveAspectRatio: 'none', role: 'img', 'aria-label': `Last ${span(length)}: ${due}; ${out}` },
			h('path.depth', { d: `${line('depth', 100)}V100H${x(samples[0])}Z` }),
			peak('out') > 0 && h('path.out', { d: line('out', 70) })),
		h('figcaption', { 'aria-hidden': 'true' }, h('span', due), h('span.run', out), h('span', span(length))));
}
