// The Tasks page. It lists the failed tasks, or the tasks whose ID starts with the search text.
import { h, api, path, link, mark, word, at, button } from './lib.js';
import { toast } from './dialog.js';

const to = query => '#/tasks?' + new URLSearchParams(query);

export const page = {
	url: (_, q) => `${q.get('prefix') ? '' : 'failed-'}tasks?limit=25&${q}`,
	render(d, _, query) {
		const prefix = query.get('prefix') || '';
		return [
			h('h1', prefix ? 'Tasks' : 'Failed tasks'),
			h('form', { 'data-submit': 'tasks' }, h('input', { id: 'task', type: 'search', value: prefix, 'aria-label': 'Find a task by ID', placeholder: 'Find a task by its ID (HANDLER~ID) or the start of its ID', spellcheck: 'false' })),
			h('ul.needs', d.tasks.map(row)),
			d.after ? h('p.center', h('a', { href: to({ prefix, after: d.after }) }, 'Next page')) : !d.tasks.length && h('p.empty', prefix ? 'No matching tasks.' : 'No failed tasks.'),
		];
	},
	submit() { location.hash = to({ prefix: document.getElementById('task').value.trim() }); },
	do: {
		async retry({ id }) {
			await api('POST', `tasks/${path(id)}/retry`);
			toast(`${id} will run again`);
		},
	},
};

function row(t) {
	const { state, problem } = t.health, failed = state === 'failing' && !t.pending, kind = failed ? 'failed' : state, when = t.next || t.ended;
	return h('li', { 'data-k': t.id }, mark(kind, true),
		h('div', h('h2.title', h('a', { href: link(t.id) }, t.id), h('span', word(kind), when && ', ' + at(when))), problem && h('p', problem)),
		failed && h('div.acts', button('Retry', 'retry', { 'data-id': t.id, 'aria-label': 'Retry ' + t.id })));
}
