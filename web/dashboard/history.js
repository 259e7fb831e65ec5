// A job's outcomes from the archive.
import { h, path, link, at, mark, word, kindOf, sentence, logLink } from './lib.js';
import { styled } from './output.js';
import { values } from './params.js';

let got;

export const page = {
	async enter(id, query, draw, get) {
		got = null;
		got = await get(`jobs/${path(id)}/archived-runs?limit=50&${query}`).catch(error => ({ error }));
		draw();
	},
	render: (_, id) => [
		h('h1', 'Run history of ', h('a', { href: link(id) }, id)),
		!got?.runs ? h('p.lead', got ? sentence(got.error.message, got.error.remedy) : 'Loading…') : [
			(got.notes || []).map(note => h('p.late', sentence(note))),
			h('ul.needs', got.runs.map((o, i) => h('li', mark(kindOf(o), true), h('div', h('h2.title', at(o.fire, undefined, true), h('span', word(kindOf(o)))), h('p', o.error ? styled(got.error_spans?.[i], o.error) : o.reason || ''), values(o.params)),
				(o.output || o.wrote > 0) && h('div.acts', h('a.button', { href: logLink(o.job, { fire: o.fire }) }, 'Full log'))))),
			got.after ? h('p.center', h('a', { href: `#/history/${path(id)}?after=${encodeURIComponent(got.after)}` }, 'Next page')) : !got.runs.length && h('p.empty', 'The archive has no runs of this job.'),
		],
	],
};
