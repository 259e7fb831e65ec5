// The dialog that starts a backfill, with a preview of its fire times.
import { h, api, path, now, span, zone, days, plural, both, instant, minute } from './lib.js';
import { ask, field, toast } from './dialog.js';

// askToBackfill takes the job's ID, its status, and the function that stops the backfill.
export function askToBackfill(job, data, undo) {
	// By default, the range covers the fire times since the last success.
	const well = data.recent.findIndex(o => o.kind === 'succeeded');
	const from = Date.parse(data.recent.slice(0, well < 0 ? undefined : well).at(-1)?.fire) || now() - 864e5;
	const url = `jobs/${path(job)}/backfills`;
	let asked = 0;
	ask(`Backfill ${job}`, [
		h('p', `Runs the job for past fire times, oldest first. Times are in ${zone.name}.`),
		field('From', 'from', { type: 'datetime-local', value: minute(from), required: true }), field('To', 'to', { type: 'datetime-local', value: minute(now() + 6e4), required: true }),
	], 'Backfill', async v => {
		const got = await api('POST', url, { from: instant(v.from), to: instant(v.to) });
		toast(`${plural(got.count, 'run')} of ${job} queued`, undo);
	}, async (v, note, form) => {
		const n = ++asked, submit = form.querySelector('.main');
		try {
			const p = await api('POST', url, { from: instant(v.from), to: instant(v.to), dry_run: true });
			if (n !== asked) return;
			const dated = days([...p.first, ...p.last].map(f => f.utc)), rows = list => list.map(f => h('li', both(f.utc, data.zone, dated), f.note && h('span.late', f.note))), left = p.count - p.first.length - p.last.length;
			submit.disabled = !p.count;
			submit.textContent = p.count ? `Start ${plural(p.count, 'run')}` : 'Backfill';
			note.replaceChildren(h('p', h('b', p.count ? plural(p.count, 'run') : 'No fire times in this range'), p.succeeded ? `, ${p.succeeded} of which already succeeded` : '', p.usually_ms && p.count ? `, about ${span(p.count * p.usually_ms)} of run time` : ''),
				h('ol.fires', rows(p.first), left > 0 && h('li', `and ${left.toLocaleString('en')} more`), rows(p.last)));
		} catch (e) {
			if (n !== asked) return;
			submit.disabled = true;
			note.textContent = e.text || 'Enter both times';
		}
	});
}
