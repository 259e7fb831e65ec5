// The signed-in user, and the actions that the user may perform. The server reports the permitted
// operations and their scopes, so this file knows nothing about roles.
import { api } from './lib.js';

// user is the response to GET /me. It is undefined as long as no request has succeeded.
export let user;

export async function loadUser() {
	try {
		user = await api('GET', 'me');
		return true;
	} catch {
		return false;
	}
}

// scopesOf returns the scopes in which the user may perform an operation. If they are unknown, it
// sets no limit and leaves the decision to the server.
export const scopesOf = operation => user?.permitted[operation] ?? [{}];

const generatedID = /^[uv][0-9a-v]{23}($|:run:)/;

// hasPrefix matches an ID like core.Grant. A task with a shared handler also matches by its own ID.
function hasPrefix(id, prefix) {
	const [, handler, own] = id.match(/^([^~/]+)~(.*)/) || [];
	const shared = handler && !handler.includes(':run:') && !generatedID.test(own);
	return id.startsWith(prefix) || shared && own.startsWith(prefix);
}

// covers reports whether a scope includes a target. A field that the target omits matches any scope.
export function covers(scope, { id, queue, handler }) {
	const listed = (list, name) => !list || name === undefined || list.includes(name);
	const named = !scope.prefixes || id === undefined || scope.prefixes.some(prefix => hasPrefix(id, prefix));
	return named && listed(scope.queues, queue) && listed(scope.handlers, handler);
}

export const can = (operation, target = {}) => scopesOf(operation).some(scope => covers(scope, target));

// jobTarget returns the target for a job, whose definition may be unreadable.
export function jobTarget(id, definition) {
	return definition ? { id, queue: definition.queue || 'default', handler: definition.handler || id } : { id };
}

// operations maps each action that changes something to the operation that it requests.
const operations = {
	run: 'run_job',
	pause: 'pause_job',
	resume: 'pause_job',
	choose: 'pause_job',
	skip: 'skip_fire_times',
	unskip: 'skip_fire_times',
	cancel: 'cancel_run',
	dismiss: 'cancel_run',
	again: 'backfill',
	backfill: 'backfill',
	endBackfills: 'backfill',
	edit: 'edit_jobs',
	rollback: 'edit_jobs',
	delete: 'delete_jobs',
	retry: 'control_task',
	bulk: 'control_task',
	throttleGroup: 'override_group',
	holdGroup: 'override_group',
	releaseGroup: 'override_group',
	clearGroup: 'override_group',
	setQueueRate: 'override_queue',
	clearQueueRate: 'override_queue',
	calendar: 'edit_calendars',
	remove: 'edit_calendars',
	hold: 'hold_starts',
	endHold: 'hold_starts',
	cordon: 'cordon_pod',
	uncordon: 'cordon_pod',
	token: 'manage_tokens',
	revoke: 'manage_tokens',
};

// permits reports whether the user may perform an action, given the data attributes of its control.
// The page's optional method target finds the object that the attributes refer to.
export function permits(page, action, data) {
	const operation = action === 'bulk' && ['delete', 'erase'].includes(data.action) ? 'delete_jobs' : operations[action];
	if (!operation) return true;
	if (!page.data) return false;
	if (!user) return !page.data.read_only;
	// The ID "*" stands for the selected jobs, and only permitted jobs can be selected.
	return can(operation, data.id === '*' ? {} : page.target?.(data));
}

// restrict removes the controls of the actions that the user may not perform.
export function restrict(page, root) {
	for (const control of root.querySelectorAll('[data-do], [href^="#/new"], [href^="#/edit"]')) {
		if (!permits(page, control.dataset.do || 'edit', control.dataset)) control.remove();
	}
}
