// The log page. It shows one page of an attempt's archived log, or the lines that match a search.
import { h, link, at, plural, sentence, size, search, logLink, button, decode, send, sessionKey } from './lib.js';
import { toast } from './dialog.js';
import { styled, loadStyles } from './output.js';
import { LogSource, perPage } from './log_source.js';

// The numbers of characters that a search result shows before and after a match.
const beforeMatch = 120;
const afterMatch = 400;
// The number of lines that are shown before a selected line.
const beforeSelected = 20;

let source, redraw;
// The contents of the input fields, which must survive a redraw.
let typed;

// Scrolling to a line needs the final layout.
await loadStyles();

export const page = { enter, render, do: { download } };

const atEnd = () => innerHeight + scrollY >= document.documentElement.scrollHeight - 40;

function enter(id, query, again) {
	const { hash } = location;
	const values = Object.fromEntries(query);
	const isOpen = () => source === opened && location.hash === hash;
	const opened = new LogSource(id, values, { isOpen, atEnd, changed });
	source = opened;
	redraw = again;
	typed = { q: values.q || '', line: '' };
	source.run();
}

// changed redraws the page. It scrolls to new lines only if the reader was already at the end.
function changed() {
	const first = !document.getElementById('seek');
	const { q, line, selected } = source.query;
	const stick = first ? source.live && !q && !line : atEnd() && source.following;
	const searching = first && q;
	redraw();
	if (first && selected) document.querySelector('.log [aria-current]')?.scrollIntoView({ block: 'center' });
	else if (stick) scrollTo(0, document.documentElement.scrollHeight);
	// Focusing the field would open a phone's keyboard over the results.
	if (searching && matchMedia('(hover: hover)').matches) document.querySelector('#seek input')?.focus({ preventScroll: true });
}

const linkTo = values => logLink(source.job, { fire: source.log.fire, attempt: source.log.attempt, ...values });
const linkToLine = number => linkTo({ line: Math.max(1, number - beforeSelected), selected: number });
const go = (text, values) => h('a.button', { href: linkTo(values) }, text);

function render() {
	const { job, log, error, query } = source;
	const title = h('h1', 'Log of ', h('a', { href: link(job, query.fire) }, job));
	const problem = error && sentence(error.message, error.remedy);
	if (!log && error?.elsewhere) return [title, elsewhere(error.elsewhere)];
	if (!log) return [title, h('p.lead', problem || 'Loading…'), error && source.polling && h('p.soft', waitingNote())];
	// The note about an incomplete log is the last one.
	const notes = source.live ? source.notes.slice(0, -1) : source.notes;
	return [
		title,
		h('p.lead', `Run of ${at(log.fire)}, attempt ${log.attempt}: ${plural(log.lines, 'line')}, ${size(log.size)}.`, source.live && ' Still running.'),
		notes.map(note => h('p.late', sentence(note))),
		searchForm(),
		h('form.acts', { id: 'jump' }, navigation()),
		query.q && h('p.soft', { id: 'matches', role: 'status' }, searchSummary()),
		source.rows.length ? rows() : !query.q && h('p.soft', 'The log has no lines here.'),
		problem && h('p.late', problem),
		source.next > 0 && source.rows.length > 0 && h('p.acts', { id: 'onward' }, go('Next', { line: source.next, q: query.q })),
	];
}

// elsewhere links to the machines that may have the log. Their addresses come from the store, so the
// page shows where each link leads and sends no request there.
function elsewhere({ hosts, certain, command }) {
	const names = list => new Intl.ListFormat('en', { type: 'disjunction' }).format(list.map(host => host.name));
	const linked = hosts.filter(host => host.url && !(host.missing && host.url.startsWith(location.origin + location.pathname + '#')));
	const unlinked = hosts.filter(host => !host.url);
	const { q, line, selected } = source.query;
	const position = String(search({ q, line, selected }));
	return h('div.elsewhere',
		h('p.lead', certain ? `This log is on ${names(hosts)}.` : `This log is not on this machine, but may be on ${names(hosts)}.`),
		hosts.filter(host => host.missing).map(({ name, directory }) =>
			h('p', `This machine is named ${name}, but lacks the directory ${directory}. Restore the directory if it was moved.`)),
		linked.map(({ name, url }) => h('p.acts',
			h('a.button', { href: url + (position && '&' + position), rel: 'noreferrer' }, `Open the log on ${name}`),
			h('span.soft', url.split('#')[0]))),
		h('p', linked.length ? 'Or run this command there:' : 'To read it, run this command there:'),
		h('pre', command),
		unlinked.length > 0 && h('p.soft', `No dashboard address is known for ${names(unlinked)}. To get a link, start the pod there with `,
			h('code', '--http'), ' and ', h('code', '--http-url'), '. To read all logs here, give all pods one archive on S3 or a shared file system.'));
}

function waitingNote() {
	if (source.live) return 'The job is running. This page will keep checking for its log.';
	return 'A log can arrive a few seconds after its run has ended. Checking again…';
}

function searchForm() {
	const label = 'Search the log';
	return h('form.acts', { id: 'seek', role: 'search' },
		h('input', { name: 'q', type: 'search', value: typed.q, placeholder: label, 'aria-label': label, autocapitalize: 'off', spellcheck: 'false' }),
		h('button', 'Search'),
		source.live && followButton());
}

function followButton() {
	if (!source.tailing) return go('Follow');
	return h('button', { id: 'follow', type: 'button', 'aria-label': source.following && 'Stop following' }, source.following ? 'Stop' : 'Follow');
}

function navigation() {
	const { log, from, next } = source;
	const { q } = source.query;
	return [
		from > 1 && [go('First', { line: 1, q }), !q && go('Previous', { line: Math.max(1, from - perPage) })],
		next > 0 && [go('Next', { line: next, q }), !q && go('Last', { line: Math.max(1, log.lines - perPage + 1), selected: log.lines })],
		q && go('All lines'),
		log.attempts.filter(n => n !== log.attempt).map(n => go(`Attempt ${n}`, { attempt: n })),
		downloadControl(`${source.runPath}/log/download?attempt=${log.attempt}`),
		!q && h('span.acts',
			h('input', { id: 'line', name: 'line', type: 'number', min: 1, required: true, value: typed.line, placeholder: 'Line', 'aria-label': 'Go to line' }),
			h('button', 'Go')),
	];
}

// A link cannot send the session key, so a signed-in browser fetches the log and then saves it.
const downloadControl = url => sessionKey() ? button('Download', 'download', { 'data-url': url }) : h('a.button', { href: 'api/v1/' + url, download: true }, 'Download');

async function download({ url }) {
	const r = await send(url);
	if (!r.ok) return decode(r);
	toast('Downloading the log. Keep this tab open.');
	const [, encoded, plain] = r.headers.get('Content-Disposition')?.match(/filename(?:\*=utf-8''(.+)|="?([^"]+))/) || [];
	const href = URL.createObjectURL(await r.blob());
	h('a', { href, download: encoded ? decodeURIComponent(encoded) : plain || 'belfry.log' }).click();
	setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

function searchSummary() {
	const count = source.rows.filter(row => !row.context).length;
	const found = count ? plural(count, 'matching line') : 'No matching lines';
	const start = source.from > 1 ? ` from line ${source.from.toLocaleString('en')}` : '';
	if (source.next) return `${found}${start} before line ${source.next.toLocaleString('en')}. Select Next to continue.`;
	return `${found}${start}.`;
}

function rows() {
	const all = source.rows;
	const digits = String(all.at(-1).number).length;
	return h('pre.log', { id: 'lines', tabindex: 0, '--digits': `${digits}ch` }, all.map((line, i) => row(line, all[i - 1])));
}

function row(line, previous) {
	const apart = previous && previous.number + 1 < line.number;
	const selected = line.number === +source.query.selected;
	const { spans, cut_start, cut_end } = source.query.q ? aroundMatches(line) : line;
	return h('div' + (line.context ? '.context' : '') + (apart ? '.apart' : ''), { 'data-k': line.number, 'aria-current': selected && 'true' },
		h('a', { href: linkToLine(line.number) }, line.number),
		h('span', cut_start && h('span.soft', '[line cut] '), styled(spans), cut_end && h('span.soft', ' [line cut]')));
}

// aroundMatches shortens a long line, so that its first match is visible without scrolling.
function aroundMatches(line) {
	const spans = line.spans || [];
	const length = list => list.reduce((sum, span) => sum + span.text.length, 0);
	const first = Math.max(0, spans.findIndex(span => span.match));
	const matchAt = length(spans.slice(0, first));
	const start = matchAt > 2 * beforeMatch ? matchAt - beforeMatch : 0;
	const end = matchAt + source.query.q.length + afterMatch;
	const kept = [];
	let offset = 0;
	for (const span of spans) {
		const text = span.text.slice(Math.max(0, start - offset), Math.max(0, end - offset));
		if (text) kept.push({ ...span, text });
		offset += span.text.length;
	}
	return { spans: kept, cut_start: line.cut_start || start > 0, cut_end: line.cut_end || offset > end };
}

const inForm = element => element.closest?.('#seek, #jump');

document.addEventListener('input', e => {
	if (inForm(e.target)) typed[e.target.name] = e.target.value;
});

document.addEventListener('submit', e => {
	if (!inForm(e.target)) return;
	e.preventDefault();
	location.hash = e.target.id === 'seek' ? linkTo({ q: typed.q }) : linkToLine(Math.min(+typed.line, source.log.lines));
});

document.addEventListener('click', e => {
	if (e.target.id !== 'follow') return;
	source.following = !source.following;
	redraw();
	if (source.following) scrollTo(0, document.documentElement.scrollHeight);
});
