// The audit log of all jobs or of one job, with rollback.
import { h, api, path, link, at, cap, button } from './lib.js';
import { ask, report } from './dialog.js';
import { jobTarget } from './access.js';
import { tasksLink } from './queues.js';

export const page = {
	url: (job, q) => 'audit?' + new URLSearchParams({ job, after: q.get('after') || '' }),
	render: (d, job) => [
		h('h1', job ? `Changes to ${job}` : 'Audit log'),
		h('ul.needs', d.entries.map(row)),
		d.after ? h('p.center', h('a', { href: `#/audit/${path(job)}?after=${encodeURIComponent(d.after)}` }, 'Next page'))
			: h('p.soft', !d.entries.length && 'No changes are recorded. ', 'For archived entries, run ', h('code', 'belfry audit --full')),
	],
	target({ id, entry }) {
		const { queue, handler } = page.data.entries.find(e => e.id === entry);
		return jobTarget(id, { queue, handler });
	},
	do: {
		rollback({ id, entry }) {
			ask(`Roll back ${id}?`, [h('p', 'The job gets the definition that it had before this change. Later edits are undone too. If the job was deleted, its counts start at zero, also for its maximum runs.')], 'Roll back', async () => {
				const { warnings } = await api('POST', `jobs/${path(id)}/rollback`, { entry });
				report(`${id} rolled back`, warnings);
			});
		},
	},
};

const value = text => text ? h('code', text.length > 300 ? text.slice(0, 300) + '…' : text) : 'unset';

function subject({ kind, name }) {
	if (kind === 'job') return h('a', { href: link(name) }, name);
	const text = `${cap(kind)} ${name}`;
	return ['group', 'queue'].includes(kind) ? h('a', { href: tasksLink({ state: 'waiting', [kind]: name }) }, text) : text;
}

function row(e) {
	const verb = e.did === 'deleted' ? 'Restore' : 'Roll back';
	return h('li', { 'data-k': e.id },
		h('div', h('h2.title', subject(e), h('span', `${e.did} by ${e.by}, ${at(e.time)}`)),
			e.detail && h('p', e.detail), (e.changes || []).map(c => h('p', `${c.field}: `, value(c.old), ' → ', value(c.new)))),
		e.before && h('div.acts', button(verb, 'rollback', { 'data-id': e.name, 'data-entry': e.id, 'aria-label': `${verb} ${e.name}` })));
}
