// Shows the cause and the remedy of a problem. The server words both for a terminal, with timestamps
// in UTC and belfry commands.
import { h, at, link, times, search } from './lib.js';

// timeWord matches a timestamp or a Go duration, unless it is part of a name.
const timeWord = /(?<=[ (])(\d{4}-\d\d-\d\dT[\d:.]+Z|(?:\d+(?:\.\d+)?(?:h|ms|m|s|µs))+)(?=[,;:.)]*(?: |$))/;
const impossible = word => word.endsWith('Z') && isNaN(Date.parse(word));

// readable formats the times and durations in a cause as the rest of the page does.
export const readable = text => text.split(timeWord).map((part, i) => i % 2 && !impossible(part) ? times(part) : part);

const to = (href, text) => href === location.hash ? text : h('a', { href }, text);
const job = id => to(link(id), id);
const successField = 'field "Run after a success"';

function backfill(id, from, end) {
	const last = Date.parse(end) - 1;
	return to(link(id, from), last > Date.parse(from) ? `backfill ${id} from ${at(from)} through ${at(last)}` : `run ${id} again for ${at(from)}`);
}

// Each rule is a pattern for a phrase of package health, in which ARG captures a shell word, and a
// function that renders the phrase. No rule links to a form, because restrict would remove that link
// from the sentence for a viewer.
const rules = [
	['with belfry why JOB', () => 'on the page of each job'],
	['belfry why JOB', () => 'its page'],
	['the error that belfry why ARG shows', id => to(link(id), 'the error')],
	['run belfry (?:job|task) (resume|delete|retry) ARG', (verb, id) => to(link(id), `${verb} ${id}`)],
	['run belfry job run ARG', id => to(link(id), `run ${id}`)],
	['start it with belfry job run ARG', () => 'start it with "Run now"'],
	['run belfry job backfill ARG --from ARG --to ARG --yes', backfill],
	['run belfry job update ARG(?: --on-success ARG)+', (id, join) => [`add ${join} to the ${successField} of `, job(id)]],
	['with --on-success ARG', join => `with ${join} in its ${successField}`],
	['with --on-success', () => `in its ${successField}`],
	['with belfry job update ARG --label ARG', (id, label) => [`to ${label}, by editing `, job(id)]],
	['with belfry job update ARG --(?:group-rate|misfire-after) ARG', (id, value) => [`(${value}), by editing `, job(id)]],
	['with belfry job update ARG --requires-within DURATION', id => ['by editing ', job(id)]],
	['with belfry job cancel ARG --run ARG', (id, fire) => ['on ', to(link(id, fire), 'its page')]],
	['with belfry (?:job|task) (?:cancel|delete|logs) ARG(?: --all)?', id => ['on the page of ', job(id)]],
	['after belfry job delete ARG', id => ['after deleting ', job(id)]],
	['with belfry runs --failed --all', () => ['on the ', to('#/jobs?q=is:failing', 'Jobs page')]],
	['belfry task list --state ARG(?: --handler ARG)?', (state, handler) => to('#/tasks?' + search({ state, handler }), `the list of ${state} tasks`)],
	['run belfry task retry --state failed(?: --handler ARG)?', () => 'use "Retry all" there'],
	['with belfry task cancel --queue ARG --handler ARG', (queue, handler) => ['in ', to('#/tasks?' + search({ state: 'ready', queue, handler }), 'their list')]],
	['with belfry queues set ARG --rate', queue => ['on the ', to('#/tasks?' + search({ state: 'ready', queue }), 'Tasks page')]],
	['with belfry groups clear ARG --hold', group => ['on the ', to('#/tasks?' + search({ state: 'waiting', group }), 'Tasks page')]],
	['run belfry maintenance (cordon|uncordon) ARG(?: --reason ARG)?', (verb, pod) => to('#/maintenance', `${verb} ${pod}`)],
	['with belfry maintenance resume(?: --queue ARG)?', () => ['on the ', to('#/maintenance', 'Maintenance page')]],
	['belfry maintenance status', () => ['the ', to('#/maintenance', 'Maintenance page')]],
	['with belfry calendar put ARG FILE', () => ['on the ', to('#/calendars', 'Calendars page')]],
	['with belfry token create', () => ['on the ', to('#/tokens', 'Tokens page')]],
	['run belfry token revoke ARG', name => `revoke ${name}`],
].map(([pattern, render]) => [new RegExp(pattern.replaceAll('ARG', String.raw`((?:'[^']*'|\\')+|(?!--)[^\s,;]+)`) + '(?![^ ,;])'), render]);

const unquote = word => word?.replace(/'([^']*)'|\\(')/g, '$1$2');

// advice replaces the commands in a remedy with links to the pages that do the same. It leaves any
// other command unchanged, so that the user can copy it.
export function advice(text) {
	for (const [pattern, render] of rules) {
		const found = pattern.exec(text);
		if (!found) continue;
		const before = text.slice(0, found.index), after = text.slice(found.index + found[0].length);
		return [advice(before), render(...found.slice(1).map(unquote)), advice(after)].flat();
	}
	return [text];
}
