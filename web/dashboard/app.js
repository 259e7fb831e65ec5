// The application shell: routing, the current page's live updates, keyboard shortcuts and actions
// on jobs.
import { h, morph, api, latestOnly, path, now, rel, at, hm, zone, link, sentence, plural, jobNames, city, instant, minute } from './lib.js';
import { follow } from './follow.js';
import { page as nowPage } from './now.js';
import { page as jobsPage, chosen, where } from './jobs.js';
import { page as dayPage } from './day.js';
import { ask, field, toast } from './dialog.js';
import { loadUser, permits, restrict } from './access.js';
import { drawAccount, signIn, signInFromLink, signOut } from './account.js';
import { searchField } from './search.js';

const $ = id => document.getElementById(id);
const main = $('main');
let page, id, source, data, seen, failed, asked = 0;
const newVisit = latestOnly();
// These pages load on first use.
const lazy = { runs: null, tasks: null, calendars: null, log: null, history: null, audit: null, admin: null, maintenance: null, tokens: null, edit: null };
let jobPage = null;
// sections maps a page without its own link in the header to the link that is marked for it.
const sections = { calendars: 'day', admin: 'maintenance', edit: 'jobs', log: 'jobs', history: 'jobs' };
// userIsStale is set if the permissions could not be read.
let userIsStale = false;

async function refreshUser() {
	userIsStale = false;
	const loaded = await loadUser();
	userIsStale ||= !loaded;
	drawAccount();
	if (page) draw();
}

// go shows the page for the URL fragment, such as #/jobs/billing~invoices?fire=...
function go() {
	document.querySelector('dialog')?.close();
	const [place, text] = location.hash.slice(2).split('?'), [head, rest = ''] = place.split('/'), query = new URLSearchParams(text);
	const first = head === 'new' ? 'edit' : head;
	const name = decodeURIComponent(rest).replaceAll('~', '/').replaceAll(',', '~');
	if (lazy[first] === null) return import(`./${first}.js`).then(m => { lazy[first] = m.page; go(); }, showError);
	if (first === 'jobs' && name && !jobPage) return import('./job.js').then(m => { jobPage = m.page; go(); }, showError);
	const to = { ...lazy, jobs: name ? jobPage : jobsPage, day: dayPage }[first] || nowPage;
	const same = to === page && name === id, url = to.url?.(name, query);
	[page, id, page.query] = [to, name, query];
	$('zone').textContent = zone.utc ? 'UTC' : `${city(zone.name)} time`;
	$('zone').setAttribute('aria-label', `Times in ${zone.name}; change`);
	if (same && url && url === page.followed) return draw();
	if (!same) {
		main.replaceChildren(h('p.soft', 'Loading…'));
		scrollTo(0, 0);
		main.focus({ preventScroll: true });
	}
	data = page.data = undefined;
	failed = null;
	const get = newVisit(); // also ends the reads of the previous page
	Promise.resolve(page.enter?.(name, query, draw, get)).catch(p => {
		showError(failed = p);
		// Retry after a server error. A page with live updates reconnects automatically.
		if (!url && !(p.status < 500)) setTimeout(() => { if (failed === p) go(); }, 3000);
	});
	let section = to === nowPage ? '' : sections[first] || first;
	if (section === 'jobs' && name.includes('~')) section = 'tasks';
	for (const a of document.querySelectorAll('header nav a')) {
		if (a.hash === '#/' + section) a.setAttribute('aria-current', 'page');
		else a.removeAttribute('aria-current');
	}
	document.body.className = first === 'jobs' && !name ? 'has-filter' : '';
	page.followed = url;
	listen();
	draw();
}

// listen starts the live updates of the page. A hidden tab closes its stream, because browsers allow
// only six connections per server.
function listen() {
	source?.close();
	source = null;
	if (document.hidden || !page.followed) return;
	source = follow(page.followed, {
		state(d) { data = page.data = d; draw(); },
		change(d) { this.state({ ...data, ...d }); },
		// During a store outage, keep showing the last data.
		problem(p) { if (data && p.status >= 500) showStatus(`store unreachable since ${hm(seen)}`); else showError(p); },
		alive(polled) {
			seen = now();
			banner();
			showStatus(data?.read_only ? 'live, read only' : 'live');
			// A change of the permissions ends a stream, but polling does not reveal it.
			if (polled || userIsStale) refreshUser();
		},
		lost(p) {
			showStatus(seen ? `disconnected since ${hm(seen)}` : 'disconnected');
			if (!data) showError(p);
		},
	});
}
document.addEventListener('visibilitychange', listen);

// banner shows the holds on every page.
async function banner() {
	const streamed = page.followed === 'maintenance';
	if (!streamed && Date.now() - asked < 3000) return;
	asked = Date.now();
	const m = streamed ? data : await api('GET', 'maintenance').catch(() => {});
	if (m) morph($('banner'), h('div', { id: 'banner', role: 'status' }, m.holds.map(x => h('p', h('a', { href: '#/maintenance' }, `${x.queue ? 'Queue ' + x.queue : 'The fleet'} is on hold`), x.until && ` until ${at(x.until)}`, `: ${x.reason}`))));
}

const showStatus = text => {
	if ($('live').textContent !== text) $('live').textContent = text;
	$('live').className = main.className = text.startsWith('live') ? 'live' : 'lost';
};

function showError(p) {
	// The server has responded, so the page is not disconnected.
	if (p.status === 401 || p.status === 403) {
		$('live').textContent = '';
		$('live').className = '';
	}
	if (p.status === 401) return document.querySelector('dialog') || signIn();
	const gone = p.status === 404 && id;
	main.replaceChildren(h('h1', gone ? `Job ${id} not found` : p.title || 'This page failed to load'),
		gone ? h('p.lead', 'It may have been deleted. ', h('a', { href: '#/jobs' }, 'All jobs')) : h('p.lead', sentence(p.detail || p.message || '', p.remedy)));
	data = undefined;
}

// notice says what a page omits in a cluster with more than 10,000 jobs.
function notice(c) {
	const cut = (c.truncated || []).filter(s => (s === 'upstream') === (page === jobPage));
	if (page === lazy.edit || page === jobPage && !cut.includes('upstream')) return [];
	return [h('p.soft', { id: 'census' }, page !== jobPage && [c.counted ? ['Jobs were counted ', rel(c.counted, true), ' ago. '] : 'Jobs are still being counted, so some are missing. ',
		!c.counting && 'No pod is counting. ', (page === nowPage || page === dayPage) && 'This page shows only unusual, running and upcoming jobs. '], cut.length > 0 && `Incomplete: ${cut.join(', ')}.`)];
}

function draw() {
	if (!data && page !== lazy.edit && page !== lazy.log && page !== lazy.history) return;
	const next = main.cloneNode(false), first = !main.querySelector('h1');
	next.append(...page.render(data, id, page.query, draw).flat(9).filter(Boolean));
	if (data?.census) next.firstChild.after(...notice(data.census));
	restrict(page, next);
	if (first) main.replaceChildren(...next.childNodes);
	else morph(main, next);
	document.title = [main.querySelector('h1')?.textContent, 'belfry'].filter(Boolean).join(' · ');
	if (first && page === jobPage) $('axis')?.querySelector('[aria-current]')?.scrollIntoView({ inline: 'center', block: 'nearest' });
}

const ids = d => d.id === '*' ? [...chosen] : [d.id || id];
const each = (list, f) => Promise.all(list.map(f));
const jobURL = (job, rest) => `jobs/${path(job)}/${rest}`;

// pausesOf maps each paused job in list to its current pause.
const pausesOf = async list => new Map((await each(list, async job => [job, (await api('GET', 'jobs/' + path(job))).paused])).filter(([, p]) => p));

async function resumeAll(list) {
	await each(list, job => api('DELETE', jobURL(job, 'pause')));
	toast(`${jobNames(list)} resumed`);
}

// endPauses takes [job, pause] pairs. It resumes each job whose pause has not changed since.
async function endPauses(pauses) {
	const current = await pausesOf(pauses.map(([job]) => job));
	const same = pauses.filter(([job, p]) => JSON.stringify(p) === JSON.stringify(current.get(job))).map(([job]) => job);
	const changed = [...current.keys()].filter(job => !same.includes(job));
	if (changed.length) toast(`${jobNames(changed)} not resumed: the pause has changed`);
	if (same.length) await resumeAll(same);
}

const actions = {
	async run(d) {
		const list = ids(d), { askToRun } = await import('./run_form.js');
		await askToRun(list, d.params && JSON.parse(d.params), (run, hasParams) => {
			if (jobPage) jobPage.reveal = run.fire;
			if (page === jobPage || hasParams) location.hash = link(run.job, run.fire);
		});
	},
	pause(d) {
		const list = ids(d);
		ask(`Pause ${jobNames(list)}`, [
			h('p', 'A paused job does not fire. Runs that have already started will finish.'),
			field('Reason (visible to all users)', 'reason', { maxlength: 200, autofocus: true }),
			field('Resume at (leave empty to pause indefinitely)', 'until', { type: 'datetime-local', min: minute(now()) }),
		], 'Pause', async v => {
			const kept = [...(await pausesOf(list)).keys()], fresh = list.filter(job => !kept.includes(job));
			await each(fresh, job => api('PUT', jobURL(job, 'pause'), { reason: v.reason, ...v.until && { until: instant(v.until) } }));
			const made = await pausesOf(fresh);
			if (kept.length) toast(`${jobNames(kept)} already paused: the existing pause was kept`);
			if (fresh.length) toast(`${jobNames(fresh)} paused`, () => act('undoPause', { made }));
		});
	},
	skip(d) {
		ask(`Skip ${d.id} at ${at(d.fire)}?`, [h('p', 'The job continues with the following fire time.'), field('Reason (saved in the history)', 'reason', { maxlength: 200, autofocus: true })], 'Skip run', async v => {
			await api('POST', jobURL(d.id, 'skips'), { reason: v.reason, until: d.fire });
			toast(`${d.id} will skip ${at(d.fire)}`);
		});
	},
	async unskip(d) {
		const got = await api('DELETE', jobURL(d.id, 'skips'));
		toast(got.cancelled.length ? `${plural(got.cancelled.length, 'skip')} of ${d.id} undone` : `${d.id} has no skip to undo`);
	},
	undoPause: d => endPauses([...d.made]),
	async resume(d) {
		if (d.id !== '*') return resumeAll(ids(d));
		const pauses = [...await pausesOf(ids(d))].sort(([, a], [, b]) => Date.parse(b.since) - Date.parse(a.since));
		if (!pauses.length) return toast('None of the selected jobs is paused');
		const latest = pauses[0][1];
		ask('Resume these jobs?', [
			h('p', 'Jobs with the most recent pause reason are selected. Unselected jobs stay paused.'),
			h('div.pauses', pauses.map(([job, p], i) => h('label', h('input', { type: 'checkbox', name: 'job' + i, checked: p.reason === latest.reason && p.until === latest.until }),
				`${job}: ${p.reason || 'no reason given'} (since ${at(p.since)})`))),
		], 'Resume', v => endPauses(pauses.filter((_, i) => 'job' + i in v)));
	},
	cancel(d) {
		ask(`Cancel the run of ${d.id}?`, [field('Reason (saved in the history)', 'reason', { maxlength: 200, autofocus: true })], 'Cancel run', async v => {
			await api('POST', `runs/${path(d.id)}@${d.fire}/cancel`, v);
			toast('Cancellation requested');
		}, null, 'Keep running');
	},
	dismiss(d) {
		ask(`Dismiss the failed manual runs of ${d.id}?`, [h('p', 'Their alert ends, and they are not repeated.')], 'Dismiss', async () => {
			await api('POST', `runs/${path(d.id)}@${d.fire}/cancel`, {});
			toast('Failures dismissed');
		});
	},
	async retry(d) {
		await api('POST', `tasks/${path(d.id)}/retry`);
		toast(`${d.id} will run again`);
	},
	again(d) {
		ask(`Run ${d.id} for ${at(d.fire)} again?`, [h('p', 'The handler receives the original fire time, not the current time.')], 'Run again', async () => {
			// Allow one second, because now() lags the store's clock by the network delay.
			const since = Math.floor(now()) - 1000;
			const got = await api('POST', jobURL(d.id, 'backfills'), { from: d.fire, to: new Date(Date.parse(d.fire) + 1) });
			if (!got.count) throw Error('The schedule has changed and does not include that fire time. Use Run now instead.');
			toast(`${d.id} will run again for ${at(d.fire)}`);
			if (page === jobPage) location.hash = link(d.id) + '?' + new URLSearchParams({ again: d.fire, since });
		});
	},
	async backfill(d) {
		const job = d.id || id, status = data;
		(await import('./backfill.js')).askToBackfill(job, status, () => actions.endBackfills({ id: job }));
	},
	async endBackfills(d) {
		await api('DELETE', jobURL(d.id || id, 'backfills'));
		toast('Backfill stopped');
	},
	delete(d) {
		ask(`Delete ${d.id}?`, [h('p', 'This deletes the job with its history and counters. The audit log can restore the definition. A run that has started continues unless you stop it with belfry job cancel. To keep the history, pause the job instead.')], 'Delete', async () => {
			await api('DELETE', 'jobs/' + path(d.id));
			location.hash = '#/jobs';
			toast(`${d.id} deleted`);
		});
	},
	signOut,
	zone() { zone.toggle(); go(); },
	help() {
		ask('Keyboard shortcuts', h('dl.facts', keys.map(([k, , text]) => [h('dt', h('kbd', k)), h('dd', text)])), 'Close', () => {}, null, '');
	},
};

const act = async (name, d = {}) => {
	try {
		// A keyboard shortcut reaches an action even if the page has no button for it.
		if (!permits(page, name, d)) return toast('Your role or scope does not permit this action');
		await (page.do?.[name]?.(d, draw) ?? actions[name]?.(d));
	} catch (e) {
		toast(e.text || e.message);
	}
};

document.addEventListener('click', e => {
	const b = e.target.closest('[data-do]');
	if (b) act(b.dataset.do, b.dataset);
});
document.addEventListener('submit', e => {
	const what = e.target.dataset.submit;
	if (!what) return;
	e.preventDefault();
	if (what === 'query') filter();
	else page.submit(draw);
});
document.addEventListener('input', e => {
	if (e.target.id === 'q') { clearTimeout(typing); typing = setTimeout(filter, 150); }
	else if (e.target.form?.dataset.submit) page.input?.(e.target, draw);
});

// The job list is filtered as the user types. The filter replaces the current URL, so that
// keystrokes do not add history entries.
let typing;
function filter() {
	history.replaceState(null, '', where(page.query.get('q') || '', $('q').value));
	go();
}

// Keyboard shortcuts. Pressing ? lists them.
const row = () => document.activeElement?.closest?.('a.row');
const onJob = name => () => { const r = row(); if (page === jobPage || chosen.size || r) act(name === 'pause' && (r ? 'paused' in r.dataset : data?.paused) ? 'resume' : name, { id: chosen.size && page === jobsPage ? '*' : r?.dataset.id }); };
const move = by => () => {
	if (page === jobPage) return act('step', { by });
	const rows = [...main.querySelectorAll('a.row, .title a, a.name, .list a.job, .tasks summary')].filter(e => e.checkVisibility?.() ?? true), i = rows.indexOf(document.activeElement);
	rows[Math.max(0, Math.min(rows.length - 1, i + by))]?.focus();
};
const keys = [
	['/', () => ($('q') || searchField).focus(), 'find a job'],
	['j', move(1), 'next job or fire time'], ['k', move(-1), 'previous job or fire time'],
	['r', () => data?.task_state || onJob('run')(), 'run the job now'], ['p', onJob('pause'), 'pause or resume the job'], ['x', () => { const r = row(); if (r) act('choose', { id: r.dataset.id }); }, 'select the job for a bulk action'],
	['u', () => act('zone'), 'switch between local time and UTC'], ['?', () => act('help'), 'show keyboard shortcuts'],
];
document.addEventListener('keydown', e => {
	if (e.ctrlKey || e.metaKey || e.altKey || document.querySelector('dialog[open]') || e.target.matches('input:not([type=checkbox]), textarea, select')) return;
	const k = keys.find(([key]) => key === e.key);
	if (k) { e.preventDefault(); k[1](); }
});

// No page is shown before the permissions are known, so that no button appears and then vanishes.
await signInFromLink();
await refreshUser();
addEventListener('hashchange', async () => await signInFromLink() && location.reload());
addEventListener('hashchange', go);
go();
