// The log page. It shows one page of an attempt's archived log, or the lines that match a search.
import { h, api, path, link, at, plural, sentence, search, size, logLink } from './lib.js';

const perPage = 200;
// The response or the error for the URL in asked, and the job that is shown.
let got, asked, job;

export const page = { enter() { got = asked = null; }, render };

async function load(url, again) {
	[asked, got] = [url, null];
	const response = await api('GET', url).catch(error => ({ error }));
	if (asked !== url) return;
	got = response;
	again();
}

function render(_, id, query, again) {
	const { fire, attempt, line, q } = Object.fromEntries(query), url = `runs/${path(id)}${fire ? '@' + encodeURIComponent(fire) : ''}/log?${search({ attempt, line, q, limit: perPage })}`;
	job = id;
	if (url !== asked) load(url, again);
	const title = h('h1', 'Log of ', h('a', { href: link(id, fire) }, id));
	if (!got?.log) return [title, h('p.lead', got ? sentence(got.error.message, got.error.remedy) : 'Loading…')];
	const l = got.log, from = +line || 1, go = (text, values) => h('a.button', { href: logLink(id, { fire: l.fire, attempt: l.attempt, ...values }) }, text);
	return [
		title,
		h('p.lead', `Run of ${at(l.fire)}, attempt ${l.attempt}: ${plural(l.lines, 'line')}, ${size(l.size)}.`),
		(got.notes || []).map(note => h('p.late', sentence(note))),
		h('form.acts', { id: 'seek' }, h('label', 'From line ', h('input', { name: 'line', type: 'number', min: 1 })), h('label', 'Search ', h('input', { name: 'q', type: 'search', value: q })), h('button', 'Show')),
		h('p.acts', from > 1 && [go('First', { q }), !q && go('Previous', { line: Math.max(1, from - perPage) })], got.next > 0 && [go('Next', { line: got.next, q }), !q && go('Last', { line: Math.max(1, l.lines - perPage + 1) })],
			l.attempts.filter(n => n !== l.attempt).map(n => go(`Attempt ${n}`, { attempt: n })),
			h('a.button', { href: `api/v1/runs/${path(id)}@${l.fire}/log/download?attempt=${l.attempt}`, download: true }, 'Download')),
		got.lines.length ? h('pre.log', { tabindex: 0 }, got.lines.map(x => h('div', h('a', { href: logLink(id, { fire: l.fire, attempt: l.attempt, line: x.number }) }, x.number), x.text, x.cut && h('span.soft', ' [line cut]'))))
			: h('p.soft', got.next ? `No match before line ${got.next.toLocaleString('en')}. Select Next to continue.` : q ? 'No matching lines.' : 'The log has no lines here.'),
	];
}

document.addEventListener('submit', e => {
	if (e.target.id !== 'seek') return;
	e.preventDefault();
	location.hash = logLink(job, { fire: got.log.fire, attempt: got.log.attempt, ...Object.fromEntries(new FormData(e.target)) });
});
