// The schedules in the job form. Each one has a text and a time zone, in the fields schedule and
// zone, schedule-2 and zone-2, and so on. Several schedules are stored as a union.
import { api, here } from './lib.js';

export const maxSchedules = 16;
const afterCompletion = / +after +completion *$/;

// nameOf returns the name of a field of the schedule with the index i, and baseOf is its inverse.
export const nameOf = (base, i) => i ? `${base}-${i + 1}` : base;
export const baseOf = name => name.replace(/-\d+$/, '');

// partsOf returns the schedules in the form values.
export const partsOf = form => Array.from({ length: form.schedules || 1 }, (_, index) => (
	{ index, text: form[nameOf('schedule', index)] || '', zone: form[nameOf('zone', index)] || '' }));

// setParts replaces the schedules in the form values.
export function setParts(form, parts) {
	form.schedules = parts.length;
	parts.forEach((part, i) => {
		form[nameOf('schedule', i)] = part.text;
		form[nameOf('zone', i)] = part.zone;
	});
}

// parse splits a stored schedule into its parts.
export const parse = schedule => schedule.split('; ').map(text => {
	const [, expression, zone] = text.match(/^cron (.*) (\S+)$/) || [];
	return expression ? { text: expression, zone } : { text, zone: '' };
});

export const addPart = form => setParts(form, [...partsOf(form), { text: '', zone: form.zone || here }]);
export const removePart = (form, index) => setParts(form, partsOf(form).filter(part => part.index !== index));

// needsZone reports whether a text may contain a cron expression, or has a time without a zone.
const localTime = /\b(at|from)\s+\d{4}-\d\d-\d\d([T ]+[\d:.]+)?\s*$/;
export const needsZone = text => text.split(';').some(part => !/^\s*(every|at|manual)\b/.test(part) || localTime.test(part));

// The interval field has no stored value. It adds or removes the suffix "after completion".
export const intervalField = ['interval', 'Count the interval', { fixed: 'between fire times (fixed rate)', completion: 'from the end of the previous run (fixed delay)' }, ''];
export const hasInterval = form => partsOf(form).length === 1 && /^\s*every\s[^;]*$/.test(form.schedule || '');
export const intervalOf = form => afterCompletion.test(form.schedule || '') ? 'completion' : 'fixed';
export function countInterval(form, choice) {
	form.schedule = form.schedule.replace(afterCompletion, '').trim() + (choice === 'completion' ? ' after completion' : '');
}

// followRequires makes the schedule manual when the user enters the first required job. It restores
// the previous schedules if the user clears the field again.
export function followRequires(form, requires) {
	const had = !!form.requires?.trim(), has = !!requires.trim();
	if (has && !had) {
		form.replaced = partsOf(form);
		setParts(form, [{ text: 'manual', zone: form.zone }]);
	} else if (!has && form.replaced && form.schedule === 'manual') {
		setParts(form, form.replaced);
	}
}

// fetchPreview describes the form's schedules, and returns null if they are all empty. Each error
// names the form field that caused it.
export async function fetchPreview(form) {
	const parts = partsOf(form).filter(part => part.text.trim());
	if (parts.length < 2) return parts.length ? request(form, parts[0]) : null;
	const each = await Promise.all(parts.map(part => request(form, part)));
	return request(form, { index: parts.at(-1).index, text: each.map(p => p.schedule).join('; ') });
}

async function request(form, { index, text, zone }) {
	try {
		return await api('GET', 'schedules/preview?' + new URLSearchParams({ text, zone: zone || 'UTC', id: form.id || '', days_off: form.days_off || '' }));
	} catch (e) {
		for (const m of e.errors || []) {
			const inZone = needsZone(text) && (m.field === 'zone' || /zone/.test(m.problem));
			if (m.field !== 'days_off') m.field = nameOf(inZone ? 'zone' : 'schedule', index);
		}
		throw e;
	}
}
