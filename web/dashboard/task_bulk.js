// The dialog that cancels, retries, deletes or erases all tasks of a filter, with a preview and progress.
import { h, api, plural, cap } from './lib.js';
import { ask, toast } from './dialog.js';

const actions = {
	cancel: { done: 'cancelled', effect: cancelEffect },
	retry: { done: 'retried', effect: retryEffect },
	delete: { done: 'deleted', effect: () => 'The tasks are deleted with their payloads. Their errors stay in the incident log.' },
	erase: {
		done: 'erased',
		effect: () => 'The tasks are deleted, and their errors in the incident log are erased, as are those of matching tasks that no longer exist. ' +
			'Archives and backups do not change.',
	},
};

function retryEffect({ state }) {
	if (state === 'retrying') return 'Each task starts its next attempt now. Ordered tasks keep their places.';
	return 'Each task starts again with all of its retries.';
}

// cancelEffect says which tasks a cancellation covers and which it leaves. Without a state, it covers
// all unfinished tasks.
function cancelEffect({ state, queue, handler, group }) {
	if (!state) {
		return 'This covers ready, waiting, running, scheduled, retrying and paused tasks. They are deleted and do not start again, ' +
			'and handlers that are running are cancelled. Failed and finished tasks are kept.';
	}
	const effect = state === 'running' ? 'Their handlers are cancelled, and the tasks are deleted without a retry.' : 'They are deleted and do not start again.';
	const others = state === 'running' ? 'Tasks in other states are kept and can still start.' : 'Tasks in other states are kept, and running tasks continue.';
	const remedy = queue || handler || group ? 'use “Cancel all unfinished”' : 'select a queue or a handler, and use “Cancel all unfinished”';
	return `This covers only ${state} tasks. ${effect} ${others} To cancel those too, ${remedy}.`;
}

const shownExamples = 3;

// pages sends the requests of a change, one after another, and yields each response.
async function* pages(change) {
	let after;
	do {
		const page = await api('POST', 'task-changes', { ...change, after });
		yield page;
		after = page.after;
	} while (after);
}

// A Tally adds up the responses of a change.
class Tally {
	tasks = 0;
	errors = 0;
	unattributed = 0;

	add(page) {
		this.tasks += page.tasks;
		this.errors += page.errors || 0;
		this.unattributed += page.unattributed || 0;
	}

	toString() {
		return plural(this.tasks, 'task') + (this.errors > 0 ? ` and ${plural(this.errors, 'error')}` : '');
	}
}

export function changeAll({ action, state, queue, handler, group }) {
	const change = { action, state, queue, handler, group }, { done, effect } = actions[action];
	const title = [cap(action), 'all', state || 'unfinished', 'tasks', handler && `of ${handler}`, group && `in group ${group}`, queue && `in queue ${queue}`].filter(Boolean).join(' ');
	const status = h('p', { role: 'status' }, 'Counting…'), examples = h('p.soft'), bar = h('progress', { hidden: true, 'aria-label': 'Progress' });
	const found = new Tally(), changed = new Tally();
	let counted = false, started = false;

	// preview counts the tasks. The user can confirm before a long count has finished.
	async function preview(submit) {
		const first = [];
		submit.disabled = true;
		for await (const page of pages({ ...change, dry_run: true })) {
			if (started || !status.isConnected) return;
			found.add(page);
			counted = !page.after;
			first.push(...(page.examples || []).slice(0, shownExamples - first.length));
			status.textContent = counted ? `${found} will be ${done}.` : `Counting: ${found} so far…`;
			if (found.unattributed > 0) status.append(` ${plural(found.unattributed, 'older error')} without a queue will stay; filter only by handler to erase those.`);
			examples.textContent = first.join(', ') + (found.tasks > first.length ? ' and others' : '');
			submit.disabled = found.tasks + found.errors === 0;
		}
	}

	// apply stops after the current request if the user closes the dialog.
	async function apply() {
		started = true;
		bar.hidden = false;
		status.textContent = 'Starting…';
		status.closest('form').querySelector('.acts [type=button]').textContent = 'Stop';
		for await (const page of pages(change)) {
			changed.add(page);
			if (counted && found.tasks > 0) bar.value = changed.tasks / found.tasks;
			status.textContent = `${changed} ${done}…`;
			if (page.after && !status.isConnected) return toast(`Stopped after ${changed}`);
		}
		toast(`${changed} ${done}`);
	}

	ask(title + '?', [h('p', effect(change)), status, examples, bar], `${cap(action)} tasks`, apply, (_, note, form) => {
		preview(form.querySelector('.main')).catch(p => { status.textContent = p.text; });
	}, 'Close');
}
