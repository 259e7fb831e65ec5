// The Tokens page. It lists, creates and revokes named tokens.
import { h, api, path, at, now, instant, button } from './lib.js';
import { ask, field, report, toast } from './dialog.js';

const lists = {
	prefixes: 'Job ID prefixes',
	queues: 'Queues',
	handlers: 'Handlers',
	users: 'Users of a reverse proxy',
	groups: 'Groups of a reverse proxy',
};

export const page = {
	url: () => 'tokens',
	render: d => section('h1', d.tokens),
	do: { token, revoke },
};

// section renders the tokens below a heading with the given tag.
export const section = (heading, tokens) => [
	h('div.head', h(heading, 'Tokens'), button('New token', 'token')),
	h('p.lead', 'A named token gives a person, a team or a program a role for some or all jobs.'),
	h('ul.needs', tokens.map(row)),
	!tokens.length && h('p.empty', 'No named tokens yet.'),
];

function state(t) {
	if (t.revoked) return 'revoked';
	if (!t.expires) return '';
	return Date.parse(t.expires) < now() ? 'expired' : `until ${at(t.expires)}`;
}

function row(t) {
	const limits = Object.keys(lists).filter(list => t[list]).map(list => `${list} ${t[list].join(' ')}`);
	return h('li', { 'data-k': 't' + t.name },
		h('div', h('h2.title', t.name), h('p.soft', [t.role, ...limits, state(t)].filter(Boolean).join(', '))),
		!t.revoked && h('div.acts', button('Revoke', 'revoke', { 'data-name': t.name, 'aria-label': `Revoke ${t.name}` })));
}

function showSecret(secret) {
	const fields = [h('p', 'It cannot be shown again.'), h('pre', { id: 'secret' }, secret)];
	ask('Save this secret now', fields, 'Close', () => {}, null, '');
}

function token() {
	const fields = [
		field('Name', 'name', { required: true, autofocus: true }),
		field('Role', 'role', {}, 'select', ['viewer', 'operator', 'editor', 'admin'].map(role => h('option', role))),
		h('p.soft', 'Separate several values with commas. An empty list sets no limit.'),
		Object.entries(lists).map(([list, label]) => field(label, list)),
		field('Expires (optional)', 'expires', { type: 'datetime-local' }),
	];
	ask('New token', fields, 'Create', async v => {
		const body = { name: v.name.trim(), role: v.role, ...v.expires && { expires: instant(v.expires) } };
		for (const list in lists) body[list] = v[list].split(',').map(s => s.trim()).filter(Boolean);
		const { secret, warnings } = await api('POST', 'tokens', body);
		if (warnings) report(`Created ${body.name}`, warnings);
		if (secret) setTimeout(showSecret, 0, secret);
	});
}

function revoke({ name }) {
	ask(`Revoke ${name}?`, [h('p', 'The token stops working within 5 seconds.')], 'Revoke', async () => {
		await api('DELETE', 'tokens/' + path(name));
		toast(`${name} revoked`);
	});
}
