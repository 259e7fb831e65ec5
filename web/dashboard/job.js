// The job page. It shows the job's past and future fire times in a row and explains the selected
// one.
import { h, mark, rel, at, hm, both, parts, link, button, plural, span, tone, word, api, poll, latestOnly, path, times, city, cap, kindOf, now, cutNote, logLink, retryText } from './lib.js';
import { choices, labels } from './fields.js';
import { does } from './builtin.js';
import { advice, readable } from './advice.js';
import { jobTarget } from './access.js';
import { styled } from './output.js';
import { about, values } from './params.js';

// The explanation of the selected fire time, and the job state for which it was fetched.
let why, askedFor;
// The live output of the selected run, and the ID of that run.
let log, reading;
// newOutputRead returns a get function that lasts until another run or page is selected.
let newOutputRead;

export const page = {
	// The fire time of a run that the user has just started.
	reveal: null,
	url: id => 'jobs/' + path(id),
	enter(id, _, draw, get) {
		newOutputRead = latestOnly(get);
		why = askedFor = log = reading = null;
		return openChart(id, draw);
	},
	render: (d, id, query, again) => [render(d, id, query, again), durations?.render()],
	target: () => jobTarget(page.data.id, page.data.definition),
	do: {
		step: data => step(+data.by),
		chart: data => durations.select(data),
	},
};

// The module of the duration chart, which loads after the rest of the page.
let durations;

async function openChart(id, draw) {
	durations ??= await import('./durations.js');
	durations.open(id, draw);
}

// The module that lists the required jobs, which loads only for a job that has some.
let join;

function required(d, again) {
	if (!d.join || !d.definition) return '';
	if (!join) import('./join.js').then(m => { join = m; again(); });
	return join?.render(d);
}

function render(d, id, query, again) {
	const ended = d.recent.map(o => ({ ...o, kind: kindOf(o), ms: o.started ? Date.parse(o.ended) - Date.parse(o.started) : 0 })).reverse();
	const every = d.definition?.every_pod, isLate = o => o.started && scheduled(o) && !d.definition?.jitter && Date.parse(o.started) - Date.parse(o.fire) > 6e4;
	const live = d.pending.map(r => ({ ...r, kind: stateOf(r), live: true }));
	const soon = d.ahead.slice(0, 7), off = d.off.filter(f => !soon.length || Date.parse(f.utc) < Date.parse(soon.at(-1).utc));
	const ahead = [...soon.map(f => ({ fire: f.utc, kind: 'ahead' })), ...off.map(f => ({ fire: f.utc, kind: 'off' }))].filter(f => !live.some(r => r.fire === f.fire || r.nominal === f.fire)).sort((a, b) => Date.parse(a.fire) - Date.parse(b.fire));
	const [past, begun] = [ended, live].map(runs => every ? together(runs) : runs), first = past.length + begun.length, all = [...past, ...begun, ...ahead], top = Math.max(...ended.map(o => o.ms), 1);
	// A rerun gets its own fire time, which is unknown until the run is created. Find it by the
	// original fire time.
	const asked = query.get('again'), redone = asked && all.findLast(o => o.nominal && Date.parse(o.nominal) === Date.parse(asked) && Date.parse(o.fire) >= +query.get('since'));
	const fire = asked ? redone?.fire : query.get('fire') || (begun.at(-1) || past.at(-1) || ahead[0])?.fire, current = all.findIndex(o => o.fire === fire || o.runs?.some(r => r.fire === fire));
	// A run with a custom payload is stored as a separate job.
	if (!asked || fire) ask(all[current]?.job || id, fire, d, again);
	read(d.pending.find(r => r.fire === fire && r.state === 'started'), again);
	const gap = all.length > 1 ? Date.parse(all.at(-1).fire) - Date.parse(all.at(-2).fire) : 0;
	return [
		h('div.head', h('div', h('h1', id), h('p.lead', times(cap(d.words), !!d.join), d.caution && h('span.late', ` Warning: ${d.caution}.`))),
			h('p.acts', start(d), d.paused ? button('Resume', 'resume', { 'data-id': id }, 'p') : button('Pause', 'pause', { 'data-id': id }, 'p'),
				!d.task_state && !d.after_completion && d.definition?.schedule !== 'manual' && button('Backfill', 'backfill', { 'data-id': id }), h('a.button', { href: '#/history/' + path(id) }, 'Run history'), h('a.button', { href: '#/edit/' + path(id) }, 'Edit'))),
		about(d.definition), state(d), irregularFailures(d), required(d, again),
		all.length > 0 && h('ol.axis' + (all.length > (gap > 8e7 ? 24 : 18) ? '.dense' : '') + (first ? '' : '.fresh'), { id: 'axis', 'aria-label': 'Fire times' }, all.map((o, i) => {
			const p = parts(o.fire), late = tone(o.kind) === 'ok' && isLate(o), say = `${at(o.fire)}, ${word(o.kind)}${late ? ', started late' : ''}${o.ms ? `, took ${span(o.ms)}` : ''}${o.runs ? `, the worst of ${plural(o.runs.length, 'pod')}` : o.count > 1 ? `, ${o.count} times` : ''}`;
			return h('li.' + (late ? 'late' : tone(o.kind)) + (i >= first ? '.ahead' : '') + (i === first ? '.first' : '') + ((i - current) % 2 ? '.odd' : ''), { 'data-k': o.fire },
				h('a', { href: link(id, o.fire), 'aria-current': i === current && 'true', 'aria-label': say, title: say },
					h('i' + (o.live ? '.live' : ''), { '--v': o.live ? 1 : o.ms ? Math.max(.06, Math.sqrt(o.ms / top)).toFixed(3) : 0 }), mark(late ? 'late' : o.kind, true),
					h('span', gap > 8e7 ? [p.weekday, h('br'), gap > 6e8 || p.day === '1' ? `${p.day} ${p.month}` : p.day] : [hm(o.fire), gap < 6e4 && [h('br'), second(o.fire)]])));
		})),
		h('div.two', asked && !fire ? h('section.why', { 'aria-live': 'polite' }, h('h2.ok', `Rerun requested for ${at(asked)}`), h('p.soft', 'The run is waiting to start.')) : explain(d, fire, all[current]?.runs), definition(d, id)),
	];
}

// start returns the button that starts a run. A task runs only once, so it can only be retried.
function start(d) {
	if (!d.task_state) return button('Run now', 'run', { 'data-id': d.id }, 'r');
	const retry = retryText(d.task_state, d.pending[0]?.at, d.definition?.deadline);
	return retry && button(retry, 'retry', { 'data-id': d.id });
}

// An every_pod job has one run per pod for each fire time, microseconds apart. The function
// together merges them into one entry that shows the worst result.
const order = ['ok', 'run', 'late', 'bad'], worse = (a, b) => order.indexOf(tone(b.kind)) - order.indexOf(tone(a.kind));
function together(runs) {
	const groups = new Map();
	for (const o of runs) {
		const t = Date.parse(o.fire), key = [t, t - 1, t + 1].find(k => groups.has(k)) ?? t;
		groups.set(key, [...groups.get(key) || [], o]);
	}
	return [...groups.values()].map(g => ({ ...g.toSorted(worse)[0], ms: Math.max(...g.map(o => o.ms || 0)), runs: g }));
}
const stateOf = r => r.state !== 'waiting' ? r.state : r.attempts?.at(-1).snoozed ? 'snoozed' : 'retrying';
const scheduled = o => !o.nominal || o.cause === 'schedule' || o.cause === 'misfire';

const second = t => t.slice(16, 19).replace(':00', '');

function skips(d) {
	const range = s => s.from === s.through ? at(s.from) : `${at(s.from)} to ${at(s.through)}`;
	return d.skips && [` Skipping ${d.skips.map(range).join(', ')}. `, button(d.skips.length > 1 ? 'Undo all skips' : 'Undo skip', 'unskip', { 'data-id': d.id })];
}

function upstream(d) {
	const verbs = { success: ' succeeds', failure: ' fails', end: ' ends' };
	const others = d.upstream?.filter(u => !d.definition?.requires?.includes(u.id));
	return others?.length > 0 && [d.join ? ' It also runs after ' : ' It runs after ', others.map((u, i) => [i ? ' or ' : '', h('a', { href: link(u.id) }, u.id), verbs[u.on]]), '.'];
}

const since = l => l.since ? `, since ${at(l.since)}${l.at_least ? ' or earlier' : ''}. ` : '. ';

function streak(l) {
	if (l.times < 2 && !l.at_least) return '';
	return [mark('failing', true), h('b', `Failed ${l.at_least ? 'at least ' : ''}${plural(l.times, 'time')} in a row`), since(l)];
}

// irregularFailures links to the latest failed run with custom values or for a past time.
function irregularFailures(d) {
	if (!d.irregular_failures) return '';
	const [latest] = d.irregular_failures;
	const count = d.irregular_failures.reduce((sum, o) => sum + (o.count || 1), 0);
	return h('p.state', mark('run-failed', true), h('a', { href: link(d.id, latest.fire) }, `${plural(count, 'manual run')} failed`), '. ',
		button('Dismiss', 'dismiss', { 'data-id': d.id, 'data-fire': latest.fire }));
}

function state(d) {
	// A queued scheduled run starts before the next fire time, so Skip applies to that run.
	const queued = d.pending.find(r => r.job === d.id && r.state === 'queued' && !r.session && scheduled(r));
	const l = d.health, next = d.next ? ['Next run ', h('b', both(d.next, d.zone)), ', ', rel(d.next), l.usually_ms > 0 && `. It usually takes ${span(l.usually_ms)}`, '. ', !queued && Date.parse(d.next) > now() + 6e4 && button('Skip run', 'skip', { 'data-id': d.id, 'data-fire': d.next })] : d.awaits_completion ? 'The next run is scheduled when the current run ends.' : d.upstream || d.join || d.id.includes('~') && d.pending.length > 0 ? '' : d.definition?.schedule === 'manual' ? 'This job runs only when started manually.' : 'This job has no more fire times.';
	let text = '';
	if (d.paused) return h('p.state', mark('paused', true), h('b', 'Paused'), ` since ${at(d.paused.since)}`, d.paused.reason && `: ${d.paused.reason}`, '. ', d.paused.until ? ['It resumes automatically ', rel(d.paused.until), `, at ${both(d.paused.until, d.zone)}.`] : 'It stays paused until someone resumes it.', upstream(d), skips(d));
	if (l.state === 'failing' && d.pod_failure) text = [mark('failing', true), h('b', `Failing ${l.problem}`), since(l)];
	else if (l.state === 'failing') text = streak(l);
	else if (l.problem) text = [mark(l.state, true), h('b', readable(cap(l.problem))), l.remedy && [': ', advice(l.remedy, l.remedy_parts)], '. '];
	return h('p.state', text, queued && [`The run of ${at(queued.fire)} is queued. `, button('Skip run', 'skip', { 'data-id': d.id, 'data-fire': queued.fire }), ' '], next, upstream(d), skips(d), d.fills.map(f => [` A backfill has ${plural(f.count, 'fire time')} left. `, f.full_join && `It waits until ${f.waits_for} is backfilled too, because the join ${f.full_join} is full. `, button('Stop backfill', 'endBackfills', { 'data-id': d.id })]));
}

// ask fetches the "belfry why" explanation of a fire time. It fetches it again whenever the job's
// state changes, and after a server error.
async function ask(id, fire, d, again) {
	const state = JSON.stringify([id, fire, d.recent.find(o => o.fire === fire)?.kind, d.pending.map(r => r.state + r.attempt), d.paused, d.join, d.health.state, d.etag]);
	if (state === askedFor) return;
	askedFor = state;
	const answer = await api('GET', `runs/${path(id)}${fire ? '@' + fire : ''}`).catch(e => ({ verdict: 'could not be loaded', temporary: !(e.status < 500), fire, chain: [{ about: 'problem', text: e.text }] }));
	if (askedFor !== state) return;
	why = answer;
	again();
	if (answer.temporary) setTimeout(() => {
		askedFor = null;
		again();
	}, 3000);
	if (page.reveal !== fire) return;
	page.reveal = null;
	// On a phone, the run's output would be below the screen.
	const section = document.querySelector('section.why');
	if (section?.getBoundingClientRect().top > innerHeight * .6) section.scrollIntoView();
}

// read polls the output of the selected run for as long as the page shows that run.
function read(run, again) {
	const which = run && `${path(run.job)}@${run.fire}`;
	if (which === reading) return;
	[reading, log] = [which, null];
	const get = newOutputRead(); // also ends the reads of the previous run
	if (!which) return;
	poll(get, `runs/${which}/output`, got => {
		if (!got.live || got.wrote === log?.wrote) return;
		log = got;
		again();
	});
}

// whole says how much of the output is shown, and links to the archived log.
const whole = (run, shown) => h('p.soft', cutNote(shown.output, shown.wrote), h('a', { href: logLink(run.job, { fire: run.fire, attempt: run.attempt }) }, 'Full log'));

// fact renders one line of an explanation.
function fact(line) {
	const shown = advice(line.text, line.parts);
	if (line.about === 'fix') return shown;
	return shown.flatMap(part => typeof part === 'string' ? times(part, line.about === 'schedule') : part);
}

function explain(d, fire, runs) {
	if (!why) return h('section.why', h('p.soft', 'Loading…'));
	const o = why.outcome, run = why.run, kind = o ? kindOf(o) : run ? stateOf(run) : (d.off.some(x => x.utc === fire) ? 'off' : 'ahead'), when = why.fire || fire;
	const free = d.off.find(x => x.utc === fire)?.note, note = d.ahead.find(x => x.utc === fire)?.note, late = o?.started ? Date.parse(o.started) - Date.parse(why.due) : 0, known = o || run;
	const since = run?.claimed && run.state !== 'queued' && run.state !== 'waiting' && [rel(run.claimed, true), d.health.usually_ms > 5e3 && ` of about ${span(d.health.usually_ms)}`, ' '];
	const took = o?.started ? span(Date.parse(o.ended) - Date.parse(o.started)) : '', where = known?.pod ? `on ${known.pod}` : '', zoned = when && d.zone && hm(when, d.zone) !== hm(when) ? `${hm(when, d.zone)} in ${city(d.zone)}` : '';
	const what = known ? word(kind) : free ? `is on an excluded date: ${free}` : why.verdict === 'not yet' && when ? ['is due ', rel(when)] : why.verdict;
	return h('section.why', { 'aria-live': location.hash.includes('fire=') && 'polite' },
		h('h2.' + (late > 6e4 && tone(kind) === 'ok' ? 'late' : tone(kind)), mark(late > 6e4 && tone(kind) === 'ok' ? 'late' : kind, true), when ? `${parts(when).weekday} ${hm(when)}${second(when)} ` : '', what, late > 6e4 && `, started ${span(late)} late`),
		h('p.soft', since, [[took, where].filter(Boolean).join(' '), known?.attempt > 1 && `attempt ${known.attempt}`, zoned].filter(Boolean).join(', ')),
		values(known?.params),
		(o?.error || o?.reason) && h(kind === 'succeeded' ? 'p.soft' : 'p.error', o.error ? styled(why.error_spans, o.error) : o.reason),
		runs?.length > 1 && h('ul.list', { 'aria-label': 'On each pod' }, runs.toSorted((a, b) => worse(a, b) || (a.pod || '').localeCompare(b.pod || '')).map(r =>
			h('li', { 'data-k': r.fire }, mark(r.kind), h('a', { href: link(d.id, r.fire), 'aria-current': r.fire === fire && 'true' }, r.pod || 'no pod yet'), h('span', r.ms ? span(r.ms) : word(r.kind))))),
		o?.output && [h('h3', 'Output'), h('pre', { tabindex: 0 }, styled(why.output_spans, o.output)), whole(o, o)],
		run && log?.output && [h('h3', 'Output so far'), h('pre', { id: 'log', tabindex: 0 }, styled(log.output_spans, log.output)), whole(run, log)],
		run && h('p.redo', button('Cancel this run', 'cancel', { 'data-id': run.job, 'data-fire': run.fire })),
		o?.started && d.defined && Date.parse(d.defined) > Date.parse(o.started) && h('p.late', `The job was edited after this run, at ${at(d.defined)}.`),
		o && repeat(d, o, runs),
		note && h('p.late', note),
		h('h3', 'Explanation'), h('dl.facts', why.chain.filter(l => !join?.repeats(d, l) && l.about !== 'params' && !(o && l.about === 'cut') && l.about !== (o ? 'outcome' : 'runs') && !(why.output_spans?.length && l === why.chain.findLast(x => x.about === 'output'))).map(l => [h('dt', cap(l.about)), h('dd', fact(l))])));
}

// repeat returns the button that repeats an outcome, with its fire time or its parameter values.
function repeat(d, o, runs) {
	if (o.job !== d.id || d.task_state || o.kind === 'succeeded' && !o.params) return '';
	const action = (scheduled(o) || o.cause === 'backfill') && !d.after_completion && !d.join ? 'again' : 'run';
	return h('p.redo', button(runs?.length > 1 ? 'Run this again on every pod' : 'Run this again', action,
		{ 'data-id': d.id, 'data-fire': o.nominal || o.fire, 'data-params': JSON.stringify(o.params) }));
}

// Labels for the job's definition, in order. The field of a built-in handler follows the handler.
const names = { schedule: labels.schedule, handler: labels.handler, command: 'Command', url: 'URL', message: 'Message', ...labels };

function definition(d, id) {
	const all = { handler: id, queue: 'default', ...d.definition }, c = d.counts, g = d.group_status, k = does[all.handler], rest = Object.keys(all.payload || {}).some(x => x !== k?.key && x !== 'shell'), said = k && !rest && k.read(all.payload || {});
	// Show the built-in handler's field, as in the form, instead of the raw payload.
	if (said) {
		delete all.payload;
		all[k.field[0]] = said;
	}
	return h('aside', h('h2', 'Definition'), d.source && h('p.soft', `From the job file ${d.source.name}`, d.source.left && ', which no longer contains this job', '.'),
		h('dl.facts', [...new Set([...Object.keys(names), ...Object.keys(all)])].filter(k => !['id', 'description', 'runbook'].includes(k) && all[k] !== undefined).map(k => [h('dt', names[k] || cap(k.replace('_', ' '))), h('dd', show(k, all[k]))])), !d.definition && h('p.soft', 'This pod cannot read the definition.'),
		g && [h('h2', `Group ${g.name}`), h('p', `${g.places.length} running, ${g.waiting.toLocaleString('en')} waiting.`, all.group_rate && ` Rate limit ${all.group_rate}: ${plural(g.starts || 0, 'start')} in the current window.`)],
		c.fires > 0 && [h('h2', 'Totals'), h('p', `${plural(c.fires, 'fire time')}: ${counted(d).join(', ')}.`)],
		d.acts?.length > 0 && [h('h2', 'Audit log', h('a', { href: '#/audit/' + path(d.id) }, 'History and rollback')), h('dl.facts', d.acts.map(a => [h('dt', at(a.time)), h('dd', `${cap(a.did)} by ${a.by}`)]))],
		h('p.delete', button('Delete this job', 'delete', { 'data-id': id })));
}

// counted formats the job's counters. Missed and manually skipped fire times share one counter, so
// they are shown separately only if the history still contains all of them.
function counted(d) {
	const c = d.counts, number = n => n.toLocaleString('en'), known = d.recent.filter(o => o.job === d.id && o.kind === 'skipped-misfire');
	const sum = list => list.reduce((n, o) => n + o.count, 0), all = sum(known), asked = sum(known.filter(o => kindOf(o) === 'skipped'));
	return Object.keys(c).filter(k => c[k] && k !== 'fires').flatMap(k => {
		if (k === 'pending') return `${number(c[k])} pending`;
		if (k !== 'skipped_misfire') return `${number(c[k])} ${word(k.replace('_', '-'))}`;
		return all === c[k] ? [all > asked && `${number(all - asked)} missed`, asked && `${number(asked)} skipped manually`].filter(Boolean) : `${number(c[k])} missed or skipped manually`;
	});
}

// pretty formats JSON and breaks a value into several lines only if it is too long for one.
function pretty(v, pad = '') {
	const flat = JSON.stringify(v, null, 1)?.replace(/\n\s*/g, ' ') ?? '';
	if (typeof v !== 'object' || !v || flat.length + pad.length < 46 || Array.isArray(v) && !v.some(x => typeof x === 'object')) return flat.replace(/^\[ (.*) \]$/, '[$1]');
	const deep = pad + '  ', list = Array.isArray(v), all = list ? v.map(x => pretty(x, deep)) : Object.entries(v).map(([k, x]) => `${JSON.stringify(k)}: ${pretty(x, deep)}`);
	return `${list ? '[' : '{'}\n${deep}${all.join(`,\n${deep}`)}\n${pad}${list ? ']' : '}'}`;
}

const among = (q, text) => h('a', { href: '#/jobs?q=' + encodeURIComponent(q) }, text);

function show(k, v) {
	switch (k) {
	case 'schedule': case 'group_rate': case 'command': case 'url': return h('code', v);
	case 'handler': case 'queue': return among(`${k}:${v}`, v);
	case 'requires': case 'on_success': case 'on_failure': case 'on_end': return v.map((x, i) => [i ? ', ' : '', h('a', { href: link(x) }, x)]);
	case 'days_off': return v.map((x, i) => [i ? ', ' : '', h('a', { href: '#/calendars' }, x)]);
	case 'labels': return Object.entries(v).map(([name, x], i) => [i ? ', ' : '', among(`label:${name}=${x}`, `${name}=${x}`)]);
	case 'payload': return h('pre', { tabindex: 0 }, pretty(v));
	case 'params': return v.map(p => h('p', h('code', p.name), p.default ? ` (default: ${p.default})` : p.required && ' (required)'));
	case 'retry': return times(`${v.max || 0}, the first after ${v.delay || '10s'}`);
	case 'misfire': return [choices['misfire.mode'][v.mode || 'once'], v.after && times(`, if later than ${v.after}`), v.until && times(`, for up to ${v.until}`)];
	}
	return choices[k]?.[v] || (typeof v === 'object' ? JSON.stringify(v) : times(String(v)));
}

function step(by) {
	const all = [...document.querySelectorAll('#axis a')], next = all[all.findIndex(a => a.hasAttribute('aria-current')) + by];
	if (next) {
		location.hash = next.hash;
		next.scrollIntoView({ inline: 'nearest', block: 'nearest' });
	}
}
