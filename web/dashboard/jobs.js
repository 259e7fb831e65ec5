// The Jobs page: a filterable list of jobs with their recent outcomes, and single and bulk actions.
import { h, mark, rel, at, link, button, plural, span, tone, word, api, poll, times, now, named, kindOf } from './lib.js';
import { readable } from './advice.js';

const states = ['failing', 'unreadable', 'unserved', 'overdue', 'blocked', 'stuck', 'skipping', 'retrying', 'running', 'paused', 'finished'];
export const chosen = new Set();
let more = [];

// The query has two parts: the text in the search field, and the is:STATE term from the state
// buttons.
const split = q => [q.split(' ').filter(w => w && !w.startsWith('is:')), q.split(' ').find(w => w.startsWith('is:'))];
export const where = (q, text) => '#/jobs?q=' + encodeURIComponent([...new Set([...text.split(' ').filter(Boolean), split(q)[1]])].filter(Boolean).join(' '));

export const page = {
	url: (_, q) => 'jobs?q=' + encodeURIComponent(q.get('q') || ''),
	enter(_, __, again, get) {
		chosen.clear();
		more = [];
		poll(get, () => rereadPages(more, get), () => again());
	},
	render,
	target: ({ id }) => jobsOf([page.data, ...more]).find(j => j.id === id),
	do: {
		// A search in a large cluster can return empty pages. One click reads up to 20 of them.
		async more(_, again) {
			const list = more, cursor = () => (list.at(-1) || page.data)?.after;
			for (let n = 0, after; n < 20 && (after = cursor()); n++) {
				const got = await readPage(url => api('GET', url), after);
				if (list !== more || after !== cursor()) return;
				list.push(got);
				again();
				if (got.jobs.length) return;
			}
		},
		all(_, again) {
			for (const e of document.querySelectorAll('.jobs [data-do=choose]')) chosen.add(e.dataset.id);
			again();
		},
		none(_, again) {
			chosen.clear();
			again();
		},
		choose(data, again) {
			if (!chosen.delete(data.id)) chosen.add(data.id);
			again();
		},
	},
};

const readPage = async (get, from) => ({ ...await get(page.url('', page.query) + '&after=' + encodeURIComponent(from)), from });

// rereadPages updates the pages after the first, and reports whether there were any. It skips the empty
// pages of a search in a large cluster, because each scans thousands of jobs.
async function rereadPages(pages, get) {
	if (!pages.length) return false;
	for (let i = 0; i < pages.length; i++) {
		const { after } = pages[i - 1] || page.data;
		if (!after) pages.length = i;
		else if (pages[i].jobs.length || pages[i].from !== after) pages[i] = await readPage(get, after);
	}
	return true;
}

// jobsOf lists a job once, even if it has just moved to another page.
const jobsOf = pages => [...new Map(pages.flatMap(p => p.jobs).map(j => [j.id, j])).values()];

function render(d, _, query) {
	const q = query.get('q') || '', jobs = jobsOf([d, ...more]), last = more.at(-1) || d, [plain, is] = split(q);
	const open = d.census?.lower_bounds, early = last.census?.stopped_early;
	const all = Object.values(d.states).reduce((a, b) => a + b, 0), to = s => '#/jobs?q=' + encodeURIComponent([...plain, s && 'is:' + s].filter(Boolean).join(' '));
	return [
		h('div.head', h('h1', plural(open ? jobs.length : d.total, 'job'), open && last.after && ' so far'), h('a.button', { href: '#/new' }, 'New job')),
		(all > 0 || q) && [
			h('form', { 'data-submit': 'query' }, h('input', { id: 'q', type: 'search', value: plain.join(' '), 'aria-label': 'Filter by name, queue:, handler: or label:', placeholder: 'Filter by name, queue:media, handler:http, label:team=sales', spellcheck: 'false', autocomplete: 'off', enterkeyhint: 'search' })),
			h('nav.chips', { 'aria-label': 'By state' }, [['', all], ...states.map(s => [s, d.states[s]])].filter(([s, n]) => n || !s || is === 'is:' + s).map(([s, n = 0]) =>
				h('a', { href: to(s), 'data-k': 's-' + s, 'aria-current': (s ? is === 'is:' + s : !is) && 'true' }, s && mark(s, true), s ? word(s) : 'all', ' ', !open && h('b', n.toLocaleString('en')))))],
		chosen.size > 0 && h('div.bulk', { role: 'toolbar', 'aria-label': 'Selected jobs' }, h('b', `${plural(chosen.size, 'job')} selected`),
			button('Run now', 'run', { 'data-id': '*' }, 'r'), button('Pause', 'pause', { 'data-id': '*' }, 'p'), button('Resume', 'resume', { 'data-id': '*' }), button('Select all shown', 'all'), button('Clear selection', 'none')),
		h('ul.jobs', jobs.map(row)),
		last.after && h('p.center', early && `Not all jobs have been searched${last.after.replace(/^(,.)?(.*)/, (_, p, id) => id && ` (up to ${id})`)}. `,
			button(early ? 'Continue search' : d.census ? 'Show more' : `Show more (${(d.total - jobs.length).toLocaleString('en')} left)`, 'more')),
		jobs.length === 0 && !last.after && h('p.empty', q ? 'No matching jobs. ' : 'No jobs yet. ', h('a', { href: q ? '#/jobs' : '#/new' }, q ? 'Show all' : 'Add a job')),
	];
}

function row(j) {
	const l = j.health, top = Math.max(...j.recent.map(o => o.ms), 1), runs = l.state === 'running';
	// Job names such as sync-5m must not be formatted as durations.
	const said = times(j.words, !!j.join);
	return h('li', { 'data-k': j.id },
		h('input', { type: 'checkbox', 'data-do': 'choose', 'data-id': j.id, checked: chosen.has(j.id), 'aria-label': 'Select ' + j.id }),
		h('a.row.job', { href: link(j.id), 'data-id': j.id, 'data-paused': !!j.paused, title: j.id }, named(j.id)),
		h('span.what.' + tone(runs ? 'ok' : l.state), { title: l.problem || j.words }, l.problem || runs || j.paused ? [mark(l.state, !runs), l.problem ? problem(l) : (j.paused ? 'paused' : said)] : said),
		h('span.spark', { role: 'img', 'aria-label': 'Latest runs: ' + (j.recent.map(o => word(kindOf(o))).join(', ') || 'none') },
			j.recent.slice(0, 12).reverse().map(o => h('i.' + tone(kindOf(o)), { '--v': Math.sqrt(o.ms / top).toFixed(2), title: `${at(o.fire)} ${word(kindOf(o))}, ${span(o.ms)}` }))),
		h('span.next', j.paused ? (j.paused.until ? ['until ', at(j.paused.until)] : 'paused') : j.next ? l.state !== 'overdue' && Date.parse(j.next) < now() + 1e3 ? 'now' : rel(j.next) : j.awaits_completion ? 'after this run' : j.schedule === 'manual' ? '–' : 'finished'),
		h('span.acts', button('Run now', 'run', { 'data-id': j.id, tabindex: -1, 'aria-label': `Run ${j.id} now` }), j.paused ? button('Resume', 'resume', { 'data-id': j.id, tabindex: -1, 'aria-label': `Resume ${j.id}` }) : button('Pause', 'pause', { 'data-id': j.id, tabindex: -1, 'aria-label': `Pause ${j.id}` })));
}

// problem leaves a handler's error and the reason for a pause as they were written.
const problem = l => ['failing', 'paused'].includes(l.state) ? l.problem : readable(l.problem);
