// Groups a page of tasks by their errors.
import { h, plural } from './lib.js';
import { row, errorOf, errorText } from './task_row.js';

// A group shows this many tasks, and folds the others away.
const shownTasks = 3;

// byError renders the largest group first. The counts cover only the page, so they say so unless it
// is the whole list.
export function byError(tasks, whole) {
	const groups = new Map();
	for (const t of tasks) groups.set(errorText(t), [...groups.get(errorText(t)) || [], t]);
	const rows = list => h('ul.tasks', list.map(t => row(t, true)));
	return h('ul.failures', [...groups].sort(([, a], [, b]) => b.length - a.length).map(([text, list]) => h('li', { 'data-k': 'error:' + text },
		h('h3', h('b', plural(list.length, 'task'), !whole && ' on this page'), text ? h('span.error', errorOf(list[0])) : h('span.soft', 'without an error')),
		rows(list.slice(0, shownTasks)),
		list.length > shownTasks && h('details.others', h('summary', `${list.length - shownTasks} more`), rows(list.slice(shownTasks))))));
}
