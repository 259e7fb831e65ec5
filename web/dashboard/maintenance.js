// The Maintenance page: holds and cordons.
import { h, api, path, poll, instant, plural, button } from './lib.js';
import { ask, field, report, toast } from './dialog.js';
import { can, scopesOf } from './access.js';

let pods = [];
let holds = [];
let effect = '';

const monitoring = 'notifications and the job belfry:heartbeat';

export const page = {
	url: () => 'maintenance',
	enter: (_, __, draw, get) => poll(get, 'pods', got => {
		pods = got.pods;
		draw();
	}),
	render,
	target: data => ({ queue: data.queue }),
	do: { hold, endHold, cordon, uncordon },
};

const item = (key, title, note, action) => h('li', { 'data-k': key }, h('div', h('h2.title', title, h('span', note))), h('div.acts', action));

function holdRow({ queue = '', by, reason, strict }) {
	const resume = button('Resume', 'endHold', { 'data-queue': queue, 'aria-label': `Resume ${queue || 'the fleet'}` });
	const note = `${by ? `held by ${by}` : 'held'}: ${reason} (${strict ? `strict: it also stops ${monitoring}` : `${monitoring} continue`})`;
	return item('h' + queue, queue ? `Queue ${queue}` : 'Whole fleet', note, resume);
}

function podRow(name, cordoned) {
	const running = pods.filter(p => p.name === name).reduce((n, p) => n + p.running, 0);
	const verb = cordoned ? 'Uncordon' : 'Cordon';
	const action = button(verb, verb.toLowerCase(), { 'data-name': name, 'aria-label': `${verb} ${name}` });
	return item('p' + name, name, `${cordoned ? 'cordoned, ' : ''}${plural(running, 'run')} in progress`, action);
}

function render(d) {
	holds = d.holds;
	effect = d.effect;
	const cordoned = d.cordons.map(c => c.pod);
	const names = [...new Set([...pods.map(p => p.name), ...cordoned])];
	return [
		h('div.head', h('h1', 'Maintenance'), button('Hold new starts', 'hold')),
		h('p.lead', d.holds.length || d.overrides?.some(o => o.hold) ? '' : `Nothing is on hold. A hold stops new starts, but ${monitoring} continue unless it is strict. `, d.effect),
		h('ul.needs', d.holds.map(holdRow)),
		d.overrides && h('p', h('a', { href: '#/tasks' }, `${plural(d.overrides.length, 'override')} of groups or queues`)),
		h('h2', 'Pods'),
		h('ul.needs', names.map(name => podRow(name, cordoned.includes(name)))),
	];
}

// queueField offers only the user's own queues, unless the user may hold the whole fleet.
function queueField() {
	if (can('hold_starts', { queue: '' })) return field('Queue (leave empty for the whole fleet)', 'queue');
	const own = new Set(scopesOf('hold_starts').flatMap(scope => scope.queues));
	return field('Queue', 'queue', {}, 'select', [...own].map(queue => h('option', queue)));
}

function hold() {
	const strict = h('input', { type: 'checkbox', name: 'strict' });
	// Until the user chooses, the checkbox follows the hold that the form would replace.
	let chosen = false;
	strict.addEventListener('input', () => {
		chosen = true;
	});
	const preset = v => {
		if (!chosen) strict.checked = holds.some(x => x.strict && (x.queue || '') === v.queue.trim());
	};
	const fields = [
		h('p', effect),
		field('Reason (shown in a banner)', 'reason', { required: true, maxlength: 200, autofocus: true }),
		queueField(),
		field('End (optional)', 'until', { type: 'datetime-local' }),
		h('label', strict, ` Strict: also stop ${monitoring}`),
	];
	ask('Hold new starts', fields, 'Hold', async v => {
		const until = v.until ? instant(v.until) : undefined;
		const { warnings } = await api('PUT', 'maintenance/hold', { reason: v.reason, queue: v.queue.trim(), strict: strict.checked, until });
		report('The hold has started', warnings);
	}, preset);
}

async function endHold({ queue }) {
	await api('DELETE', 'maintenance/hold?' + new URLSearchParams({ queue }));
	toast('The hold has ended');
}

function cordon({ name }) {
	const fields = [h('p', 'The pod finishes its runs and starts no others.'), field('Reason', 'reason', { maxlength: 200, autofocus: true })];
	ask(`Cordon ${name}?`, fields, 'Cordon', v => api('PUT', `pods/${path(name)}/cordon`, v));
}

function uncordon({ name }) {
	return api('DELETE', `pods/${path(name)}/cordon`);
}
