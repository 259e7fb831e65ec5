// The Calendars page. It lists the calendars of excluded dates and imports them from files or text.
import { h, api, path, plural, dated, button } from './lib.js';
import { ask, field, toast } from './dialog.js';
import { scopesOf } from './access.js';

const off = o => [dated(o.day), o.last && ` to ${dated(o.last)}`, o.name && ` ${o.name}`].filter(Boolean).join('');
const next = c => c.next.length ? c.next.map(off).join(', ') + (c.ahead > c.next.length ? `, and ${c.ahead - c.next.length} more until ${dated(c.until)}` : '') : 'no future dates';
// quoted matches daysoff.QuoteName.
const quoted = name => /^[#",;|]|\d[-/.]\d|\d.*\d{4}/.test(name) ? `"${name}"` : name;
const query = (v, dry) => new URLSearchParams([['dry_run', !!dry], ['allow_empty', !!v.empty], ['zone', v.zone.trim()],
	...['include', 'exclude'].flatMap(k => v[k].split(',').map(term => [k, term]))]);

export const page = {
	url: () => 'calendars',
	render: d => [
		h('div.head', h('h1', 'Calendars'), button('New calendar', 'calendar')),
		h('p.lead', 'A calendar is a list of excluded dates, such as holidays. Jobs that use a calendar do not run on its dates.'),
		h('ul.needs', d.calendars.map(c => h('li', { 'data-k': c.name },
			h('div', h('h2.title', c.name, h('span', c.jobs ? plural(c.jobs, 'job') : 'not used by any job')), h('p' + (c.ahead ? '' : '.late'), 'Next: ', next(c))),
			h('div.acts', button('Edit', 'calendar', { 'data-name': c.name, 'aria-label': `Edit ${c.name}` }), button('Delete', 'remove', { 'data-name': c.name, 'aria-label': `Delete ${c.name}` }))))),
		!d.calendars.length && h('p.empty', 'No calendars yet. Upload an .ics file from your calendar app, or enter the dates manually.'),
	],
	target: ({ name }) => ({ id: name }),
	do: { calendar, remove },
};

// calendar opens the dialog for creating or editing a calendar. It previews the dates using a dry
// run.
async function calendar({ name }) {
	const old = name && await api('GET', 'calendars/' + path(name)), line = o => [o.day + (o.last ? `..${o.last}` : ''), quoted(o.name)].filter(Boolean).join(' ');
	const prefix = scopesOf('edit_calendars')[0].prefixes?.[0] || '';
	const put = (v, dry) => api('PUT', `calendars/${path(name || v.name.trim() || prefix + 'new')}?${query(v, dry)}`, v.file.name ? v.file : new Blob([v.text]), dry ? {} : old ? { 'If-Match': old.etag } : { 'If-None-Match': '*' });
	let asked = 0;
	ask(name ? `Edit ${name}` : 'New calendar', [
		!name && field('Name', 'name', { required: true, placeholder: prefix + 'holidays-de', autofocus: true, spellcheck: 'false', autocapitalize: 'off' }),
		field('File (iCal, CSV or text)', 'file', { type: 'file', accept: '.ics,.txt,.csv,text/calendar,text/plain' }),
		field('Or enter dates, one per line', 'text', { rows: 6, spellcheck: 'false', placeholder: '2026-12-25 Christmas\n2026-12-28..2026-12-31 closed' }, 'textarea', old ? old.days.map(line).join('\n') : ''),
		field('Include filter (comma-separated terms)', 'include', { placeholder: 'public holiday' }),
		field('Exclude filter', 'exclude', { placeholder: 'observance' }),
		field('Time zone for events with UTC times', 'zone', { placeholder: 'Europe/Paris' }),
		h('label', h('input', { type: 'checkbox', name: 'empty' }), ' Allow an empty calendar'),
	], 'Save', async v => {
		const got = await put(v);
		toast(`Saved ${got.name}` + (got.jobs ? `, used by ${plural(got.jobs, 'job')}` : ''));
	}, async (v, note) => {
		const n = ++asked;
		let text = '';
		try {
			if (v.file.name || v.text.trim()) {
				const got = await put(v, true);
				text = `Next: ${next(got)}.` + (got.hours ? ` Ignored ${plural(got.hours, 'part-day event')}${got.events ? `, such as ${got.events[0]}` : ''}.` : '');
				if (got.filtered) text += ` The filter removed ${plural(got.filtered, 'event')}.`;
				for (const warning of got.warnings || []) text += ` Warning: ${warning}.`;
			}
		} catch (e) {
			text = e.text;
		}
		if (n === asked) note.textContent = text;
	});
}

function remove({ name }) {
	ask(`Delete ${name}?`, [h('p', 'This permanently deletes the calendar and its dates.')], 'Delete', async () => {
		await api('DELETE', 'calendars/' + path(name));
		toast(`${name} deleted`);
	});
}
