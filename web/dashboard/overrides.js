// The dialogs that override a group's limits or a queue's rate.
import { h, api, path, instant, sentence } from './lib.js';
import { ask, field, toast } from './dialog.js';

const urlOf = ({ group, queue }) => group ? `groups/${path(group)}/override` : `queues/${path(queue)}/override`;

const rateField = props => field('Rate of starts, such as 100/1m', 'rate', { spellcheck: 'false', ...props });

// askToSet opens a dialog for an override. It calls done once the override is stored.
function askToSet(subject, { title, verb, fields, hold }, done) {
	const terms = [field('End (optional)', 'until', { type: 'datetime-local' }), field('Reason (optional)', 'reason', { maxlength: 200 })];
	ask(title, [fields, terms], verb, async v => {
		const { warnings } = await api('PUT', urlOf(subject), {
			limit: v.limit ? Number(v.limit) : undefined,
			rate: v.rate?.trim() || undefined,
			hold,
			until: v.until ? instant(v.until) : undefined,
			reason: v.reason,
		});
		if (warnings.length > 0) ask('The setting is stored, with a warning', warnings.map(text => h('p', sentence(text))), 'Close', () => {}, null, '');
		else toast(`${subject.group || subject.queue} is ${hold ? 'on hold' : 'throttled'}`);
		done?.();
	});
}

export function throttleGroup(group, done) {
	const fields = [
		h('p', 'These values replace those of the group’s tasks and jobs. An empty field changes nothing.'),
		field('Limit of concurrent runs', 'limit', { type: 'number', min: 1, autofocus: true }),
		rateField(),
	];
	askToSet({ group }, { title: `Throttle ${group}`, verb: 'Throttle', fields }, done);
}

export function holdGroup(group, done) {
	const fields = h('p', 'Running attempts continue, but no others start, including retries.');
	askToSet({ group }, { title: `Hold ${group}?`, verb: 'Hold', fields, hold: true }, done);
}

export function setQueueRate({ queue, rate }) {
	const fields = [
		h('p', 'The rate applies to all pods together. Groups take turns, and their own limits still apply.'),
		rateField({ value: rate, required: true, autofocus: true }),
	];
	askToSet({ queue }, { title: `Limit the rate of queue ${queue}`, verb: 'Set rate', fields });
}

export async function releaseGroup(group, done) {
	await api('DELETE', urlOf({ group }) + '?setting=hold');
	toast(`${group} is released`);
	done();
}

export function clearGroup(group, done) {
	ask(`Clear the throttle of ${group}?`, h('p', 'The tasks’ own limit and rate apply again, unless a temporary setting has suspended a lasting one. A hold stays.'), 'Clear', async () => {
		await api('DELETE', urlOf({ group }) + '?setting=limit&setting=rate');
		toast(`The throttle of ${group} is cleared`);
		done();
	});
}

export function clearQueueRate({ queue }) {
	ask(`Clear the rate of queue ${queue}?`, h('p', 'Its tasks start as fast as the workers and their groups allow, unless a temporary rate has suspended a lasting one.'), 'Clear', async () => {
		await api('DELETE', urlOf({ queue }));
		toast(`The rate of ${queue} is cleared`);
	});
}
