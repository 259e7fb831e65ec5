// The part of the job page that shows which required upstream jobs have succeeded.
import { h, mark, at, link, path } from './lib.js';

export function render(d) {
	const successes = new Map((d.join.succeeded || []).map(s => [s.job, s]));
	return h('section', { id: 'join' }, h('h2', 'Required jobs'),
		h('ul.required', d.definition.requires.map(id => row(d, id, successes.get(id)))));
}

// The status line of a blocked job already names each missing job with its remedy.
const inStatus = (d, id) => d.health.state === 'blocked' && d.join.missing?.includes(id);

// repeats reports whether a line of the explanation is about a broken link that the page shows above.
export function repeats(d, line) {
	if (line.about === 'fix' || line.text.startsWith('job-blocked: ')) return d.health.state === 'blocked';
	return line.about === 'missing' && d.unlinked?.some(id => line.text.startsWith(id + ': '));
}

function row(d, id, success) {
	const state = success ? ['succeeded at ', h('a', { href: link(success.job, success.fire) }, at(success.received))] : 'missing';
	return h('li', { 'data-k': id }, mark(success ? 'succeeded' : 'ahead', true), h('a', { href: link(id) }, id), ' ', h('span.soft', state),
		success && at(success.nominal) !== at(success.received) && h('span.soft', `, for ${at(success.nominal)}`),
		d.unlinked?.includes(id) && !inStatus(d, id) && h('p.problem', brokenLink(d, id)));
}

function brokenLink(d, id) {
	if (d.absent?.includes(id)) {
		return [`This required job does not exist. Create it with ${d.id} in its field "Run after a success", or remove it from the required jobs. `,
			h('a', { href: '#/new' }, 'New job')];
	}
	return [`This required job has no on_success link, so its successes never arrive. Add ${d.id} to its field "Run after a success". `,
		h('a', { href: '#/edit/' + path(id) }, 'Edit the required job')];
}
