// The Tasks page. It shows the queues, the busiest groups and the tasks in one state, or the tasks whose
// ID starts with the search text.
import { h, poll, search, button, cap, loadSheet } from './lib.js';
import { overview, record, total, count, states, tasksLink } from './queues.js';
import { row } from './task_row.js';
import { byError } from './task_errors.js';
import { changeAll } from './task_bulk.js';
import { groupTable } from './groups.js';
import { throttleGroup, holdGroup, releaseGroup, clearGroup, setQueueRate, clearQueueRate } from './overrides.js';

await loadSheet('tasks.css');

let queues;
let groups;
let groupsURL;
let reloadGroups;
// The handlers of the pods, which can narrow a list that is read in the order of IDs.
let handlers = [];

// watchGroups polls the groups of a view. That costs the store more than the queues do, so it is rarer.
function watchGroups(view, draw, get) {
	const url = 'task-groups?' + search({ limit: 10, name: view.group, queue: view.queue });
	if (url !== groupsURL) groups = null;
	groupsURL = url;
	const show = got => {
		groups = got;
		draw();
	};
	reloadGroups = () => get(url).then(show, () => {}); // after an error, the next poll shows the change
	poll(get, url, show, { interval: 5000 });
}

// viewOf returns the parameters that select the listed tasks.
function viewOf(query) {
	if (query.get('prefix')) return { prefix: query.get('prefix'), handler: query.get('handler') };
	return { state: query.get('state') || 'failed', queue: query.get('queue'), handler: query.get('handler'), group: query.get('group') };
}

const isByID = view => !states.includes(view.state);
const isByError = view => ['failed', 'retrying'].includes(view.state);

export const page = {
	url: (_, query) => 'tasks?' + search({ limit: isByError(viewOf(query)) ? 100 : 25, ...viewOf(query), after: query.get('after') }),
	// The list has the page's event stream. The queues are polled, which gives the chart regular
	// samples.
	async enter(_, query, draw, get) {
		// With many queues or on a phone, the list that a link has selected is out of sight.
		const listed = document.querySelector('.listed');
		if (query.size > 0 && listed) listed.scrollIntoView({ block: listed.getBoundingClientRect().top > innerHeight / 2 ? 'center' : 'nearest' });
		if (isByID(viewOf(query))) {
			poll(get, 'pods', got => {
				handlers = Object.keys(got.handlers);
				draw();
			}, { interval: 6e4 });
		}
		if (query.get('prefix')) return;
		watchGroups(viewOf(query), draw, get);
		await poll(get, 'queues', got => {
			queues = got.queues;
			record(queues);
			draw();
		});
	},
	render(d, _, query) {
		const view = viewOf(query);
		if (view.prefix) return [h('h1', 'Tasks', view.handler && ` of ${view.handler}`), h('p.lead', h('a', { href: '#/tasks' }, 'All queues')), searchForm(view), list(d, view)];
		return [
			h('h1', 'Tasks'),
			h('section', { 'data-k': 'queues' }, queues && overview(queues, view)),
			h('section', { 'data-k': 'groups' }, groups && groupTable(groups, view)),
			h('section', { 'data-k': 'list' }, heading(d, view), stateTabs(view), searchForm(view), list(d, view)),
		];
	},
	target: ({ id, name, queue, handler }) => id ? page.data.tasks.find(t => t.id === id) : { id: name, queue, handler },
	submit() {
		const text = document.getElementById('task').value.trim();
		const [, filter, name] = text.match(/^(handler|group):(.*)/) || [];
		const { state, queue } = viewOf(page.query);
		location.hash = tasksLink(text && !name ? { prefix: text } : { state, queue, [filter]: name?.trim() });
	},
	do: {
		bulk: changeAll,
		throttleGroup: ({ name }) => throttleGroup(name, reloadGroups),
		holdGroup: ({ name }) => holdGroup(name, reloadGroups),
		releaseGroup: ({ name }) => releaseGroup(name, reloadGroups),
		clearGroup: ({ name }) => clearGroup(name, reloadGroups),
		setQueueRate,
		clearQueueRate,
	},
};

function heading(d, { state, queue, handler, group }) {
	const filtered = queue || handler || group;
	const bulk = (text, action, only) => button(text, 'bulk', { 'data-k': text, 'data-action': action, 'data-state': only, 'data-queue': queue, 'data-handler': handler, 'data-group': group });
	const remove = ['failed', 'finished'].includes(state) ? bulk('Delete all', 'delete', state) : bulk(`Cancel all ${state}`, 'cancel', state);
	const retry = { failed: 'Retry all', retrying: 'Retry all now' }[state];
	const ofList = retry ? [bulk(retry, 'retry', state), remove] : [remove];
	const buttons = d.tasks.length > 0 || d.after ? ofList : [];
	// Deleted tasks can have left errors even if this list is empty.
	if (state === 'failed' && (buttons.length > 0 || queue || handler)) buttons.push(bulk('Erase all', 'erase', state));
	// Other states can have tasks even if this list is empty. The server refuses a change without a filter.
	if (filtered) buttons.push(bulk('Cancel all unfinished', 'cancel'));
	return h('div.head.listed',
		h('h2', `${cap(state)} tasks`, handler && ` of ${handler}`, group && ` in group ${group}`, queue && ` in queue ${queue}`,
			filtered && h('a', { href: tasksLink({ state }) }, 'Clear filter')),
		buttons.length > 0 && h('p.acts', buttons));
}

// stateTabs shows counts only without a handler or a group, because the queues are not counted by those.
function stateTabs(view) {
	const counted = !view.handler && !view.group && queues?.filter(q => !view.queue || q.name === view.queue);
	const tab = state => h('a', { href: tasksLink({ ...view, state }), 'data-k': state, 'aria-current': state === view.state && 'true' },
		state, ' ', counted && states.includes(state) && h('b', count(total(counted, state), counted)));
	return h('nav.chips.states', { 'aria-label': 'By state' }, [...states, 'paused', 'finished'].map(tab));
}

const searchForm = view => h('form', { 'data-submit': 'tasks' }, h('input', {
	id: 'task', type: 'search', spellcheck: 'false', value: view.prefix || view.handler && `handler:${view.handler}` || view.group && `group:${view.group}` || '',
	'aria-label': 'Find a task by ID, or filter by handler or group', placeholder: 'Start of an ID, handler:NAME or group:NAME',
}));

function list(d, view) {
	const continued = page.query.has('after');
	return [
		view.state === 'finished' && h('p.soft.coverage', 'Finished tasks are sorted by ID, and are listed until their retention ends.'),
		h('div.task-list', { 'data-k': 'tasks' }, isByError(view) ? byError(d.tasks, !d.after && !continued) : h('ul.tasks', d.tasks.map(t => row(t)))),
		d.after && h('p.center', !d.tasks.length && 'Not all tasks have been searched. ',
			h('a', { href: tasksLink({ ...view, after: d.after }) }, d.tasks.length ? 'Next page' : 'Continue search')),
		d.after && isByID(view) && !view.handler && handlerLinks(view),
		!d.after && !d.tasks.length && h('p.empty', `No ${continued ? 'more ' : ''}${view.state || 'matching'} tasks.`),
	];
}

// handlerLinks lead directly to one handler's tasks, however many jobs and other tasks precede them.
function handlerLinks(view) {
	return handlers.length > 0 && h('details.handlers', h('summary', 'Search only one handler'),
		h('p.jobs-of', handlers.map(handler => h('a', { href: tasksLink({ ...view, handler }) }, handler))));
}
