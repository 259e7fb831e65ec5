// One task in a list, as one line that expands to its payload, attempts and error.
import { h, link, mark, at, rel, button, plural, size, cap, now, failures, retryText } from './lib.js';
import { styled } from './output.js';

// kinds maps the task states that lib.js lacks to the states whose icons they use.
const kinds = { ready: 'queued', waiting: 'queued', scheduled: 'ahead' };
// details are the values of the field "state" that add something to "task_state".
const details = [...failures, 'snoozed', 'succeeded', 'cancelled'];

// The problem of a failed task also has the last line of its output.
const problemOf = t => t.health.state === 'failing' && t.health.problem;
export const errorText = t => problemOf(t) || t.error || '';
export const errorOf = t => problemOf(t) || t.error && styled(t.error_spans, t.error);

// row renders a task. If grouped is set, a heading above the row already shows the error.
export function row(t, grouped) {
	const state = t.task_state;
	const detail = t.state !== state && details.includes(t.state) && t.state;
	const stalled = ['unserved', 'unreadable', 'stuck'].includes(t.health.state);
	const error = !grouped && errorOf(t);
	const facts = [`queue ${t.queue}`, t.group && `group ${t.group}`, t.attempts && plural(t.attempts, 'attempt'), t.deadline && `deadline ${at(t.deadline)}`];
	const retry = retryText(state, t.start, t.deadline);
	return h('li', { 'data-k': t.id },
		h('details',
			h('summary', mark(stalled ? t.health.state : kinds[state] || detail || state, !stalled), h('b', t.id), h('span', detail ? `${state} (${detail})` : state, when(t, state))),
			stalled && h('p.bad', cap(t.health.problem)),
			error && h('p.error', error),
			t.payload_bytes && payload(t),
			h('p.soft', facts.filter(Boolean).join(' · '))),
		h('div.acts',
			retry && button(retry, 'retry', { 'data-id': t.id, 'aria-label': `${retry} ${t.id}` }),
			h('a', { href: link(t.id), 'aria-label': `Open ${t.id}` }, 'Open')));
}

function when(t, state) {
	if (state === 'running') return [' for ', rel(t.start, true)];
	if (t.start) return [Date.parse(t.start) > now() ? ', starts ' : ', due ', rel(t.start)];
	return t.ended && ', ' + at(t.ended);
}

function payload(t) {
	const cut = t.payload_bytes > new Blob([t.payload_preview]).size;
	return h('p.payload', h('code', t.payload_preview), cut && h('a', { href: link(t.id) }, `Show all ${size(t.payload_bytes)}`));
}
