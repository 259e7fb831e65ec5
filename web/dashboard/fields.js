// The fields of the job form. Each field is [name, label, input kind or choices, hint].
import { Problem, json, instant, local } from './lib.js';
// The server derives this module from the table in internal/base/jobfield.
import table from './field_table.js';

const yesOrNo = { false: 'no', true: 'yes' };

function formField({ name, label, input, choices, hint }) {
	// Unlike a job file, the form takes a bare cron expression, with the zone in its own input.
	if (name === 'schedule') hint = 'A cron expression such as "0 2 * * *" (daily at 2:00), or "every 5m", "at 2027-01-02T03:04:05Z" or "manual".';
	if (input === 'list' || input === 'labels') hint += ' Separate them with commas.';
	if (choices) return [name, label, Object.fromEntries(choices), hint];
	return [name, label, input === 'boolean' ? yesOrNo : input, hint];
}

const sections = {};
for (const f of table.filter(f => !f.common)) (sections[f.section] ||= []).push(formField(f));

// The common optional fields are in usual, and the advanced settings are in rare, grouped by topic.
const { Basics: basics, 'Description and parameters': usage, 'Upstream jobs': upstream, ...rare } = sections;
export { usage, upstream, rare };
export const usual = table.filter(f => f.common).map(formField);
export const main = [...basics, ['zone', 'Time zone', 'text', '']];

// labels has a label for each top-level field of a definition. An object takes that of its first member.
export const labels = {};
for (const f of table) labels[f.name.split('.')[0]] ??= f.label;

export const more = [...usage, ...upstream, ...usual, ...Object.values(rare).flat()];
const fields = [...main, ...more];
export const choices = Object.fromEntries(more.filter(f => typeof f[2] === 'object').map(([name, , kind]) => [name, kind]));

// known returns the form field for the field path of an error, such as labels.team.
export const known = place => fields.find(([name]) => name === place || name === place.split(/[.[]/)[0])?.[0];

// Each kind of field has a function that formats its value and one that parses it.
const kinds = {
	list: [v => v.join(', '), text => text.split(',').map(x => x.trim()).filter(Boolean)],
	time: [v => local(Date.parse(v)), text => instant(text).toISOString()],
	labels: [
		v => Object.values(v).some(x => /[,\n]|^\s|\s$/.test(x)) ? JSON.stringify(v) : Object.entries(v).map(e => e.join('=')).join(', '),
		text => text.trim().startsWith('{') ? json(text) : Object.fromEntries(text.split(',').map(x => x.split('=')).filter(([k]) => k.trim()).map(([k, ...x]) => [k.trim(), x.join('=').trim()])),
	],
	number: [v => JSON.stringify(v), json],
	json: [v => JSON.stringify(v, null, 2), json],
};
const codecOf = kind => kind === yesOrNo ? kinds.json : kinds[kind];
const find = (d, name) => name.split('.').reduce((v, part) => v?.[part], d);

// typed converts a job definition to form values, keyed by field name.
export const typed = d => Object.fromEntries(fields.map(([name, , kind]) => {
	const v = find(d, name);
	return [name, v === undefined ? '' : codecOf(kind) ? codecOf(kind)[0](v) : v];
}));

// changes returns the difference between two sets of form values as a merge patch (RFC 7396) for
// the definition d. Unchanged fields are omitted. Without d, the result is a complete definition.
export function changes(form, old, d) {
	const patch = {};
	for (const [name, , kind] of fields) {
		const text = form[name] ?? '', [top, part] = name.split('.');
		if (name === 'zone' || text === (old[name] ?? '')) continue;
		let v = d ? null : undefined;
		if (String(text).trim()) {
			try {
				v = codecOf(kind) ? codecOf(kind)[1](text) : text;
			} catch (e) {
				throw new Problem({ errors: [{ field: name, problem: kind === 'time' ? 'invalid date or time' : e.message, remedy: name === 'params' ? 'write a list such as [{"name": "customer"}]' : e.remedy }] });
			}
		}
		if (kind === 'labels' && v && d?.labels) for (const k of Object.keys(d.labels)) v[k] ??= null;
		if (part) (patch[top] ||= {})[part] = v;
		else patch[top] = v;
	}
	return patch;
}
