// The table of the groups with the most waiting tasks.
import { h, link, rel, at, button } from './lib.js';
import { tasksLink } from './queues.js';

const columns = ['Group', 'Waiting', 'Running', 'Oldest', 'Limits', 'Actions'];

export function groupTable({ groups, more, sampled }, view) {
	if (!groups.length) return null;
	return [
		h('h2', view.group ? 'Group' : 'Busiest groups', view.queue && ` in queue ${view.queue}`),
		h('table.groups',
			h('thead', h('tr', columns.map(name => h('th', { scope: 'col' }, name)))),
			h('tbody', groups.map(g => row(g, view)))),
		(more || sampled) && h('p.soft', sampled ? 'A sample has chosen among many groups.' : 'There are more groups.', ' To find another, search for group:NAME below.'),
	];
}

function row(g, { queue }) {
	const overrides = g.overrides || [];
	const waiting = (g.estimated ? 'about ' : '') + g.waiting.toLocaleString('en') + (g.at_least ? '+' : '');
	const action = (text, what) => button(text, what, { 'data-k': what, 'data-name': g.name, 'aria-label': `${text} ${g.name}` });
	return h('tr', { 'data-k': g.name },
		h('th', { scope: 'row' },
			h('p.title', h('a', { href: tasksLink({ state: 'waiting', queue, group: g.name }) }, g.name), h('span', g.queues.join(', '))),
			g.blocking && blocking(g.blocking)),
		h('td', { 'data-label': 'waiting' }, waiting),
		h('td', { 'data-label': 'running' }, g.running),
		h('td', { 'data-label': 'oldest' }, g.oldest ? rel(g.oldest, true) : '–'),
		h('td', overrides.map(override), ownLimits(g)),
		h('td', h('div.acts',
			g.blocking?.id && g.blocking.state === 'retrying' && button('Retry now', 'retry', { 'data-k': 'retry', 'data-id': g.blocking.id, 'aria-label': `Retry the first task of ${g.name}` }),
			action('Throttle', 'throttleGroup'),
			overrides.some(o => !o.hold) && action('Clear', 'clearGroup'),
			overrides.some(o => o.hold) ? action('Release', 'releaseGroup') : action('Hold', 'holdGroup'))));
}

function ownLimits(g) {
	const own = [g.ordered ? 'ordered' : g.limit && `limit ${g.limit}`, g.rate && `rate ${g.rate}`].filter(Boolean);
	return own.length > 0 && h('p.soft', `Tasks: ${own.join(', ')}`);
}

function override(o) {
	const setting = o.hold ? 'On hold' : o.limit ? `Limit ${o.limit}` : `Rate ${o.rate}`;
	const then = o.then_limit || o.then_rate;
	return h('p', { title: o.by && `Set by ${o.by}` }, h('b.late', setting), o.until && ` until ${at(o.until)}`, then && `, then ${then}`, o.reason && `: ${o.reason}`);
}

const blocking = task => [
	h('p', 'Waits for ', task.id ? h('a', { href: link(task.id) }, task.id) : 'a task outside your scope', `: ${task.state}`,
		task.since && [' for ', rel(task.since, true)], task.next && [', next attempt ', rel(task.next)]),
	task.error && h('p.error', task.error),
];
