// The Runs page. It lists the live and recent runs of all jobs, and keeps its filter in the URL.
import { h, search, link, logLink, mark, word, tone, kindOf, at, rel, span, times, plural, loadSheet } from './lib.js';
import { styled } from './output.js';

await loadSheet('runs.css');

// outcomes maps each choice of the outcome filter to its label and its kinds.
const outcomes = new Map([
	['', ['Any outcome']],
	['succeeded', ['Succeeded', 'succeeded']],
	['failed', ['Failed, timed out or lost', 'failed', 'timed-out', 'lost']],
	['cancelled', ['Cancelled', 'cancelled']],
	['skipped', ['Skipped or missed', 'skipped-misfire', 'skipped-overlap']],
]);

const filterOf = values => Object.fromEntries(['job', 'q', 'outcome', 'manual'].map(name => [name, values.get(name)?.trim() || '']));
const runsLink = values => '#/runs?' + search(values);

// The contents of the form, which must survive a redraw.
let typed;

export const page = {
	url(_, query) {
		const { outcome, ...filter } = filterOf(query);
		const params = search({ limit: 50, ...filter, after: query.get('after') });
		// The server explains an outcome that it does not know.
		for (const kind of outcomes.get(outcome)?.slice(1) ?? [outcome]) params.append('kind', kind);
		return 'recent-runs?' + params;
	},
	enter(_, query) {
		typed = filterOf(query);
		if (query.has('after')) scrollTo(0, 0);
	},
	input(field) {
		typed = filterOf(new FormData(field.form));
		if (field.type !== 'search') page.submit();
	},
	submit() { location.hash = runsLink(typed); },
	render(d, _, query) {
		const filter = filterOf(query);
		const notes = h('div.coverage' + (d.partial ? '.late' : '.soft'), { 'data-k': 'notes' }, d.notes.map(note => h('p', note)));
		return [
			h('h1', 'Recent runs'),
			form(filter),
			d.partial && notes,
			h('ul.runs', { 'data-k': 'runs' }, d.runs.map(run => row(run, d.archive))),
			d.after && h('p.center', d.stopped_early && 'Older runs have not been searched yet. ',
				h('a', { href: runsLink({ ...filter, after: d.after }) }, d.stopped_early ? 'Continue search' : 'Older runs')),
			!d.after && !d.runs.length && h('p.empty', query.has('after') ? 'No more runs in this list match.' : 'No runs in this list match.'),
			!d.partial && notes,
		];
	},
};

function form(filter) {
	const text = (name, label) => h('input', { name, type: 'search', value: typed[name], placeholder: label, 'aria-label': label, autocapitalize: 'off', spellcheck: 'false' });
	return h('form.run-filter', { 'data-submit': 'runs', role: 'search', 'aria-label': 'Runs' },
		text('job', 'Part of a job ID'),
		text('q', 'Error, parameter or pod'),
		h('select', { name: 'outcome', 'aria-label': 'Outcome' }, [...outcomes].map(([value, [label]]) => h('option', { value, selected: value === typed.outcome }, label))),
		h('label', h('input', { name: 'manual', type: 'checkbox', value: 'true', checked: typed.manual === 'true' }), ' Manual only'),
		h('button', 'Search'),
		Object.values(filter).some(Boolean) && h('a', { href: '#/runs' }, 'Clear filter'));
}

function row(run, archive) {
	const kind = run.state === 'waiting' ? 'retrying' : run.state || kindOf(run);
	// The run's own page has the end of the output even without an archive.
	const log = archive && run.wrote > 0 ? logLink(run.job, { fire: run.fire }) : link(run.job, run.fire);
	const hasLog = run.started || run.attempt > 1 || kind === 'lost';
	const params = Object.entries(run.params || {});
	return h('li', { 'data-k': `${run.job}@${run.fire}` },
		mark(kind, true),
		h('h2.title', h('a', { href: link(run.job, run.fire) }, run.job)),
		h('p.about.soft', h('span.' + tone(kind), word(kind)), facts(run).map(fact => [' · ', fact])),
		hasLog && h('a.to-log', { href: log, 'aria-label': `Log of ${run.job} at ${at(run.fire)}` }, 'Log'),
		params.length > 0 && h('p.more.params', params.map(([name, value]) => h('code', `${name}=${value}`))),
		run.error ? h('p.more.error', styled(run.error_spans, run.error), run.last_line && `: ${run.last_line}`) : run.reason && h('p.more.soft', times(run.reason, true)));
}

function facts(run) {
	const time = run.ended || run.fire;
	return [
		h('time', { datetime: time, title: time }, at(time)),
		run.started && (run.ended ? span(Date.parse(run.ended) - Date.parse(run.started)) : rel(run.started, true)),
		run.count > 1 && plural(run.count, 'fire time'),
		run.attempt > 1 && `attempt ${run.attempt}`,
		run.manual && 'manual',
		run.cause === 'backfill' && 'backfill',
		run.pod && `on ${run.pod}`,
	].filter(Boolean);
}
