// The form for creating and editing a job. It previews the schedule's fire times as the user types.
import { h, button, plural, api, poll, latestOnly, json, path, Problem, here, both, cap, sentence, days } from './lib.js';
import { main, usage, upstream, usual, rare, more, known, typed, changes } from './fields.js';
import { report } from './dialog.js';
import * as schedules from './schedule_fields.js';
import { does } from './builtin.js';
import { can, scopesOf, jobTarget } from './access.js';

const verbs = { ...Object.fromEntries(Object.entries(does).map(([name, k]) => [name, k.verb])), own: 'run a custom handler' };

// straight replaces the curly quotes and dashes that phone keyboards insert into a command.
const straight = text => text.replace(/[“”„‟]/g, '"').replace(/(^|\s)[‘’]([^‘’]*)[‘’](?=\s|$)/g, "$1'$2'").replace(/(^|\s)—(?=\w)/g, '$1--');

const parsed = text => { try { return text?.trim() ? json(text) : {}; } catch { return null; } };

// split copies the payload into the form field of the selected built-in handler.
function split() {
	const k = does[job.does], p = parsed(job.payload);
	if (!k || !p) return;
	const text = typeof p === 'object' ? k.read(p) : undefined;
	job.odd = typeof text !== 'string';
	job.more ||= job.odd || Object.keys(p).some(x => x !== k.key && x !== 'shell');
	job[k.field[0]] = job.odd ? '' : text;
}

// join writes the built-in handler's form field into the payload and keeps the other keys.
function join() {
	const k = does[job.does], text = job[k.field[0]];
	const p = { ...parsed(job.payload), ...k.write(job.does === 'exec' ? straight(text) : text) };
	if (!text.trim()) delete p[k.key], delete p.shell;
	job.payload = Object.values(p).some(v => v !== undefined) ? JSON.stringify(p, null, 2) : '';
}

// The variable first holds the form's initial values.
let job, first, before, preview, problems, timer;
// These lists provide the autocomplete suggestions.
let pods, groups, calendars, jobs;
const newSearch = latestOnly();

// draft returns the initial values of a new job, which put the job in the user's first scope.
function draft() {
	const scopes = scopesOf('edit_jobs');
	const unlimited = scopes.some(scope => Object.keys(scope).length === 0);
	const { prefixes, queues, handlers } = unlimited ? {} : scopes[0];
	return { zone: here, id: prefixes?.[0], queue: queues?.[0], handler: handlers?.[0] };
}

// limitsQueue reports whether the user may edit jobs only in certain queues.
const limitsQueue = () => !can('edit_jobs', { queue: '' });

// allowedVerbs returns the choices of the Action field that the user's scopes include.
function allowedVerbs() {
	const custom = scopesOf('edit_jobs').some(scope => !scope.handlers || scope.handlers.some(name => !does[name]));
	return Object.fromEntries(Object.entries(verbs).filter(([name]) => name === 'own' ? custom : can('edit_jobs', { handler: name })));
}

// followCluster updates the groups, whose limits the form copies, and the pods, whose handlers it checks.
function followCluster(get, again) {
	const timing = { interval: 5000, waitFirst: true };
	poll(get, 'groups', got => { groups = got.groups; }, timing);
	poll(get, 'pods', got => {
		const changed = JSON.stringify(got.handlers) !== JSON.stringify(pods.handlers);
		pods = got;
		if (changed) again();
	}, timing);
}

export const page = {
	async enter(id, _, again, get) {
		job = preview = before = null;
		problems = {};
		clearTimeout(timer);
		previews++;
		const d = id && await get('jobs/' + path(id));
		if (d && !d.definition) throw new Problem({ title: `This pod cannot read ${id}`, detail: d.health.problem, remedy: d.health.remedy });
		if (!can('edit_jobs', d ? jobTarget(id, d.definition) : {})) {
			const title = id ? `You may not edit ${id}` : 'You may not add jobs';
			throw new Problem({ status: 403, title, detail: 'your role or scope does not permit it', remedy: 'ask an administrator for access' });
		}
		[pods, { groups }, { calendars }, { jobs }] = await Promise.all(['pods', 'groups', 'calendars', 'jobs?limit=20'].map(get));
		job = d ? typed(d.definition) : draft();
		before = d;
		if (d) schedules.setParts(job, schedules.parse(job.schedule));
		job.does = does[job.handler] ? job.handler : d || job.handler ? 'own' : Object.keys(does).find(name => pods.handlers[name]) || 'own';
		split();
		first = d ? { ...job } : {};
		again();
		if (job.schedule) updatePreview(again);
		followCluster(get, again);
	},
	render: (_, id) => job ? render(id) : [h('p.soft', 'Loading…')],
	do: {
		addSchedule(_, again) {
			schedules.addPart(job);
			again();
			document.getElementById('f-' + schedules.nameOf('schedule', job.schedules - 1)).focus();
		},
		removeSchedule(data, again) {
			schedules.removePart(job, +data.index);
			// A focused input keeps its text in a redraw, although another schedule has moved into it.
			document.activeElement.blur();
			again();
			updatePreview(again);
		},
	},
	input(e, again) {
		// Each action keeps its own payload.
		if (e.name === 'does') {
			job['of ' + job.does] = job.payload;
			Object.assign(job, { payload: job['of ' + e.value] || '', more: false, odd: false, handler: does[job.handler] ? '' : job.handler });
			problems = {};
		}
		const limit = name => String(groups.find(g => g.name === name)?.limit || '');
		// Copy the group's current limit, because a lower limit would apply to all jobs in the
		// group.
		if (e.name === 'group' && (job.group_limit || '') === limit(job.group)) job.group_limit = limit(e.value);
		if (e.name === 'requires') schedules.followRequires(job, e.value);
		if (e.name === 'interval') schedules.countInterval(job, e.value);
		job[e.name] = e.value;
		delete problems[e.name];
		if (e.name === 'payload' || e.name === 'does') split();
		else if (e.name === does[job.does]?.field[0]) join();
		const explain = e.name === 'id' || isPreviewed(e.name);
		if (!explain) again();
		if (e.name === 'requires' || e.name === 'interval') updatePreview(again);
		if (!explain && offers[e.name] !== otherJobs) return;
		clearTimeout(timer);
		timer = setTimeout(explain ? updatePreview : search, 120, again, e.value);
	},
	async submit(again) {
		let want;
		try {
			if (!job.id) throw new Problem({ errors: [{ field: 'id', problem: 'a name is required' }] });
			if (!before && job.id.endsWith('/') && job.id === draft().id) {
				throw new Problem({ errors: [{ field: 'id', problem: 'the name is only a prefix', remedy: `add a name after ${job.id}` }] });
			}
			const k = does[job.does];
			if (k?.needed && !job.payload?.trim()) throw new Problem({ errors: [{ field: k.field[0], problem: `this field is required to ${k.verb}` }] });
			clearTimeout(timer);
			const form = { ...job, handler: k ? job.does : job.handler }, old = before ? typed(before.definition) : {};
			form.schedule = await stored(form);
			want = changes(form, old, before?.definition);
			const { ignored, warnings } = await api(before ? 'PATCH' : 'PUT', 'jobs/' + path(form.id), want, before ? { 'If-Match': before.etag } : { 'If-None-Match': '*' });
			if (ignored) throw new Problem({ title: 'nothing was saved: ' + ignored });
			report(before ? `Saved ${form.id}` : `Added ${form.id}`, warnings);
			location.hash = '#/jobs/' + path(form.id);
		} catch (e) {
			problems = {};
			for (const m of e.errors || []) {
				const [name, part] = place(m.field);
				problems[name] ||= part ? { ...m, problem: `${part}: ${m.problem}` } : m;
			}
			if (e.type?.endsWith(':exists')) problems.id = { problem: 'another job has this name' };
			// List the concurrent changes. The next Save applies this form's changes on top of
			// them.
			if (e.type?.endsWith(':changed')) {
				const old = before.definition, now = await api('GET', 'jobs/' + path(job.id)), theirs = now.definition;
				const what = Object.keys({ ...old, ...theirs }).filter(k => JSON.stringify(old[k]) !== JSON.stringify(theirs[k]));
				const both = what.filter(k => k in want);
				before = { ...before, etag: now.etag };
				problems[''] = { problem: `someone else changed this job after you opened it: ${what.join(', ')}`, remedy: `save again to ${both.length ? `replace ${both.join(', ')} with your values` : 'merge your changes'}, or cancel to review the job first` };
			}
			if (!Object.keys(problems).length) problems[''] = { problem: e.message, remedy: e.remedy };
			again();
			document.querySelector('[aria-invalid]')?.focus();
		}
	},
};

// place maps the field path of an API error to a form field and the path within that field.
function place(f) {
	const [top, ...part] = f.split('.'), k = does[job.does];
	if (top === 'payload') return k && k.key === part[0] && !job.odd ? [k.field[0]] : [top, part.join('.')];
	if (top === 'params') return [top, part.length > 0 && [`parameter ${+part[0] + 1}`, ...part.slice(1)].join(', ')];
	if (f === 'handler' && k) return ['does'];
	return [isPreviewed(f) ? f : known(f) || ''];
}

// isPreviewed reports whether the preview validates a field.
const isPreviewed = name => ['schedule', 'zone', 'days_off'].includes(schedules.baseOf(name));

// search loads job suggestions for the last name in a comma-separated list.
async function search(again, text) {
	({ jobs } = await newSearch()('jobs?limit=20&q=' + encodeURIComponent(text.split(',').pop().trim())).catch(() => ({ jobs })));
	again();
}

let previews = 0;
async function updatePreview(again) {
	const n = ++previews;
	let got = null, wrong;
	try {
		got = await schedules.fetchPreview(job);
	} catch (e) {
		wrong = e.errors?.[0] || { field: 'schedule', problem: e.message };
	}
	// Responses can arrive out of order, so ignore all but the latest.
	if (n !== previews) return;
	preview = got;
	for (const name of Object.keys(problems).filter(isPreviewed)) delete problems[name];
	if (wrong) problems[wrong.field] = wrong;
	again();
}

// stored returns the canonical schedule to save. It makes a new request, because the preview may
// not reflect the latest keystroke yet.
async function stored(f) {
	const unchanged = before && JSON.stringify(schedules.partsOf(f)) === JSON.stringify(schedules.partsOf(first));
	return unchanged ? before.definition.schedule : (await schedules.fetchPreview(f))?.schedule || '';
}

// scheduleFields renders each schedule with its time zone, and the buttons that add and remove one.
function scheduleFields(by) {
	const parts = schedules.partsOf(job), several = parts.length > 1;
	job.interval = schedules.intervalOf(job);
	return parts.map(({ index, text }) => {
		const numbered = ([base, label, kind, help]) => field([schedules.nameOf(base, index), several ? `${label} ${index + 1}` : label, kind, index ? '' : help]);
		const canAdd = index === parts.length - 1 && parts.length < schedules.maxSchedules && !job.requires?.trim() && job.interval === 'fixed';
		const buttons = h('p.schedules', { 'data-k': 'buttons-' + index },
			several && button('Remove', 'removeSchedule', { 'data-index': index, 'aria-label': `Remove schedule ${index + 1}` }),
			canAdd && button('Add another', 'addSchedule', { 'aria-label': 'Add another schedule' }));
		return [buttons, numbered(by.schedule), schedules.needsZone(text) && numbered(by.zone), schedules.hasInterval(job) && field(schedules.intervalField)];
	});
}

// linkNote reminds the user of the links that a join needs, which this form cannot save.
const linkNote = () => job.requires?.trim() && h('p.late', { id: 'link-note' },
	`Each required job also needs an on_success link to this job. Edit each of them, and add ${job.id || 'this job'} to "Run after a success" in its advanced settings.`);

function render(id) {
	const k = does[job.does], by = Object.fromEntries([...main, ...more].map(f => [f[0], f]));
	// A team that is limited to some queues must see the queue, so it is not an advanced setting.
	const queue = limitsQueue() && by.queue;
	const advanced = list => list.filter(f => f !== queue);
	const all = advanced(Object.values(rare).flat());
	const wrong = list => list.some(([name]) => problems[name]), used = all.filter(([name]) => first[name]).length;
	return [
		h('h1', id ? ['Edit ', h('a', { href: '#/jobs/' + path(id) }, id)] : 'New job'),
		h('form.edit', { 'data-submit': 'edit', novalidate: true },
			h('div', !id && field(by.id), scheduleFields(by), [queue, ['does', 'Action', allowedVerbs(), ''], k ? !job.odd && k.field : by.handler, !k && by.payload].filter(Boolean).map(field),
				k && h('details', { 'data-k': 'more', open: job.more || !!problems.payload }, h('summary', 'Full payload as JSON'), field(['payload', 'Payload', 'json', `For example, ${k.more}`])),
				h('details', { 'data-k': 'usage', open: !!first.params || wrong(usage) }, h('summary', 'Description, runbook, parameters'), usage.map(field)),
				h('details', { 'data-k': 'upstream', open: !!first.requires || wrong(upstream) }, h('summary', 'Wait for upstream jobs'), upstream.map(field), linkNote()),
				h('details', { 'data-k': 'usual', open: wrong(usual) }, h('summary', 'Timeout, retries, overlap, excluded dates'), usual.map(field)),
				h('details', { 'data-k': 'rare', open: wrong(all) }, h('summary', 'Advanced settings', used > 0 && ` (${used} in use)`), Object.entries(rare).map(([title, list]) => [h('h3', title), advanced(list).map(field)])),
				problems[''] && h('p.problem', { role: 'alert' }, sentence(problems[''].problem, problems[''].remedy)),
				h('p.acts', h('button.main', { type: 'submit' }, id ? 'Save' : 'Add job'), h('a.button', { href: id ? '#/jobs/' + path(id) : '#/jobs' }, 'Cancel'))),
			[...main, ...more].map(([name, , kind]) => offers[name] && h('datalist', { id: 'l-' + name }, offer(name, kind === 'list').map(([value, says]) => h('option', { value }, says))))),
	];
}

// Each entry of offers returns a field's autocomplete suggestions as [value, description] pairs.
const onPods = all => Object.entries(all).map(([name, n]) => [name, `on ${plural(n, 'pod')}`]), otherJobs = () => jobs.filter(j => j.id !== job.id).map(j => [j.id, j.words]);
const offers = {
	zone: () => ['UTC', ...Intl.supportedValuesOf('timeZone')].map(z => [z]),
	handler: () => onPods(pods.handlers), queue: () => onPods(pods.queues), every_pod: () => [['all', 'every pod that serves the job'], ...onPods(pods.labels)],
	group: () => groups.map(g => [g.name, `${plural(g.limit, 'run')} at once, ${g.rate ? g.rate + ', ' : ''}${plural(g.jobs, 'job')}`]),
	days_off: () => calendars.map(c => [c.name, c.next[0] ? `next ${c.next[0].day} ${c.next[0].name || ''}` : 'no future dates']),
	requires: otherJobs, on_failure: otherJobs, on_success: otherJobs, on_end: otherJobs,
};

// offer returns the suggestions for a field. In a list, each suggestion includes the names already
// entered.
function offer(name, list) {
	const there = list ? (job[name] || '').split(',').slice(0, -1).map(x => x.trim()) : [];
	return offers[name]().filter(([x]) => !there.includes(x)).map(([x, says]) => [[...there, x].join(', '), says]);
}

function field([name, label, kind, help]) {
	const p = problems[name], at = { id: 'f-' + name, name, 'aria-invalid': p && 'true', 'aria-describedby': `h-${name}` };
	const base = schedules.baseOf(name);
	let input;
	if (typeof kind === 'object') input = h('select', at, Object.entries(kind).map(([v, text]) => h('option', { value: v, selected: (job[name] || Object.keys(kind)[0]) === v }, text)));
	else if (kind === 'area' || kind === 'json') input = h('textarea', { ...at, rows: Math.min(24, Math.max(kind === 'json' ? 4 : 1, (job[name] || '').split('\n').length)), spellcheck: 'false', autocapitalize: 'off', autocorrect: 'off' }, job[name] || '');
	else input = h('input', { ...at, type: { time: 'datetime-local', number: kind }[kind] || 'text', step: kind === 'number' && 'any', value: job[name] || '', list: offers[base] && 'l-' + base, spellcheck: 'false', autocomplete: 'off', autocapitalize: 'off' });
	const handler = name === 'does' ? job.does !== 'own' && job.does : name === 'handler' && job.handler, nobody = handler && !pods.handlers[handler];
	return h('div.field', { 'data-k': name }, h('label', { for: 'f-' + name }, label), input,
		h('p' + (p ? '.problem' : nobody ? '.late' : '.soft'), { id: `h-${name}` }, p ? sentence(p.problem, p.remedy) : nobody ? `No live pod has the handler ${handler}.` : help),
		name === schedules.nameOf('schedule', (job.schedules || 1) - 1) && h('div.preview', { 'aria-live': 'polite' }, meaning()));
}

// ownZone shows a fire time in the zone of its own schedule if the schedules have different zones.
function ownZone(fire) {
	const [, , time, zone] = fire.local.split(' ');
	return !preview.zone && zone !== 'UTC' && ` (${time.slice(0, 5)} ${zone})`;
}

function meaning() {
	if (!preview) return [];
	if (job.requires?.trim() && preview.schedule === 'manual') return [h('h2', 'After all required jobs have succeeded')];
	return [h('h2', cap(preview.words)), preview.caution && h('p.late', `Warning: ${preview.caution}.`),
		preview.after_completion && h('p.soft', 'A new job runs immediately. Each later fire time depends on the end of the run before it.'),
		h('ol.fires', [...preview.fires, ...preview.off.map(f => ({ ...f, off: true }))].sort((a, b) => Date.parse(a.utc) - Date.parse(b.utc)).map(f => h(f.off ? 'li.off' : 'li', { 'data-k': f.utc }, both(f.utc, preview.zone, days(preview.fires.map(x => x.utc))), ownZone(f), f.note && h('span.late', f.off ? `excluded date: ${f.note}` : f.note)))),
		preview.schedule.replace(/^cron (.*) \S+$/, '$1') !== (job.schedule || '').trim() && h('p.soft', 'Stored as ', h('code', preview.schedule))];
}
