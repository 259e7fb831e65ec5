// The Admin page: holds, cordons and named tokens.
import { h, api, path, at, now, instant, plural, button } from './lib.js';
import { ask, field, toast } from './dialog.js';

let pods = [], tokens, denied;

// load reads the lists that the page's stream does not contain.
async function load(draw, get = url => api('GET', url)) {
	[{ pods }, { tokens }] = await Promise.all([get('pods'), get('tokens').catch(p => { denied = p.text; return {}; })]);
	draw();
}

const item = (key, title, note, action) => h('li', { 'data-k': key }, h('div', h('h2.title', title, h('span', note))), action && h('div.acts', action));
const act = (verb, what, name) => button(verb, what, { 'data-name': name, 'aria-label': `${verb} ${name || 'the fleet'}` });
const lists = { prefixes: 'Job ID prefixes', queues: 'Queues', handlers: 'Handlers', users: 'Users of a reverse proxy', groups: 'Groups of a reverse proxy' };
const state = t => t.revoked ? 'revoked' : !t.expires ? '' : Date.parse(t.expires) < now() ? 'expired' : `until ${at(t.expires)}`;
const scope = t => [t.role, ...Object.keys(lists).filter(k => t[k]).map(k => `${k} ${t[k].join(' ')}`), state(t)].filter(Boolean).join(', ');

export const page = {
	url: () => 'maintenance',
	enter(_, __, draw, get) {
		clearInterval(page.timer);
		page.timer = setInterval(() => location.hash !== '#/admin' ? clearInterval(page.timer) : document.hidden || load(draw).catch(() => {}), 2000);
		return load(draw, get);
	},
	render(d) {
		const cordoned = d.cordons.map(c => c.pod), names = [...new Set([...pods.map(p => p.name), ...cordoned])];
		const running = name => plural(pods.reduce((n, p) => n + (p.name === name ? p.running : 0), 0), 'run') + ' in progress';
		return [
			h('div.head', h('h1', 'Maintenance'), button('Hold new starts', 'hold')),
			h('p.lead', d.holds.length ? '' : 'Nothing is on hold. During a hold, nothing starts. ', d.effect),
			h('ul.needs', d.holds.map(x => item('h' + x.queue, x.queue ? `Queue ${x.queue}` : 'Whole fleet', `held by ${x.by}: ${x.reason}`, act('Resume', 'endHold', x.queue || '')))),
			h('h2', 'Pods'),
			h('ul.needs', names.map(n => cordoned.includes(n) ? item('p' + n, n, 'cordoned, ' + running(n), act('Uncordon', 'uncordon', n)) : item('p' + n, n, running(n), act('Cordon', 'cordon', n)))),
			h('div.head', h('h2', 'Tokens'), tokens && button('New token', 'token')),
			tokens ? h('ul.needs', tokens.map(t => item('t' + t.name, t.name, scope(t), !t.revoked && act('Revoke', 'revoke', t.name)))) : h('p.soft', denied || ''),
			h('p', h('a', { href: '#/audit' }, 'Audit log'), ' · ', h('a', { href: '#/admin', 'data-signout': '' }, 'Sign out')),
		];
	},
	do: {
		hold() {
			ask('Hold new starts', [h('p', page.data.effect), field('Reason (shown in a banner)', 'reason', { required: true, maxlength: 200, autofocus: true }),
				field('Queue (leave empty for the whole fleet)', 'queue'), field('End (optional)', 'until', { type: 'datetime-local' })], 'Hold', async v => {
				await api('PUT', 'maintenance/hold', { reason: v.reason, queue: v.queue.trim(), ...v.until && { until: instant(v.until) } });
				toast('The hold has started');
			});
		},
		async endHold({ name }) {
			await api('DELETE', 'maintenance/hold?' + new URLSearchParams({ queue: name }));
			toast('The hold has ended');
		},
		cordon({ name }) {
			ask(`Cordon ${name}?`, [h('p', 'The pod finishes its runs and starts no others.'), field('Reason', 'reason', { maxlength: 200, autofocus: true })], 'Cordon', v => api('PUT', `pods/${path(name)}/cordon`, v));
		},
		uncordon: ({ name }) => api('DELETE', `pods/${path(name)}/cordon`),
		token(_, draw) {
			ask('New token', [field('Name', 'name', { required: true, autofocus: true }),
				field('Role', 'role', {}, 'select', ['viewer', 'operator', 'editor', 'admin'].map(r => h('option', r))),
				h('p.soft', 'Separate several values with commas. An empty list sets no limit.'), Object.entries(lists).map(([k, label]) => field(label, k)),
				field('Expires (optional)', 'expires', { type: 'datetime-local' })], 'Create', async v => {
				const body = { name: v.name.trim(), role: v.role, ...v.expires && { expires: instant(v.expires) } };
				for (const k in lists) body[k] = v[k].split(',').map(s => s.trim()).filter(Boolean);
				const { secret } = await api('POST', 'tokens', body);
				if (secret) setTimeout(() => ask('Save this secret now', [h('p', 'It cannot be shown again.'), h('pre', { id: 'secret' }, secret)], 'Close', () => {}, null, ''));
				load(draw);
			});
		},
		revoke({ name }, draw) {
			ask(`Revoke ${name}?`, [h('p', 'The token stops working within 5 seconds.')], 'Revoke', async () => {
				await api('DELETE', 'tokens/' + path(name));
				load(draw);
			});
		},
	},
};

document.addEventListener('click', async e => {
	if (!e.target.matches('[data-signout]')) return;
	await api('DELETE', 'session');
	location.reload();
});
