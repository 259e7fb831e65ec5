// Helpers shared by all pages: DOM construction, API access, time formatting, and state labels and
// icons.

// h creates an element. The props argument is optional. Strings always become text nodes and are
// never parsed as HTML.
const SVG = 'http://www.w3.org/2000/svg';
export function h(name, props, ...children) {
	const [tag, ...classes] = name.split('.');
	if (typeof props !== 'object' || Array.isArray(props) || props instanceof Node) [props, children] = [null, [props, children]];
	const e = tag === 'svg' || tag === 'path' ? document.createElementNS(SVG, tag) : document.createElement(tag);
	if (classes.length) e.setAttribute('class', classes.join(' '));
	for (const [k, v] of Object.entries(props || {})) {
		if (v === undefined || v === null || v === false) continue;
		// The Content-Security-Policy allows setProperty but not a style attribute.
		if (k.startsWith('--')) e.style.setProperty(k, v);
		else e.setAttribute(k, v === true ? '' : v);
	}
	e.append(...children.flat(9).filter(c => c || c === 0));
	return e;
}

// loadSheet loads a style sheet that only some pages need. The page stays readable if that fails.
export const loadSheet = href => new Promise(done => {
	const sheet = h('link', { rel: 'stylesheet', href });
	sheet.addEventListener('load', done);
	sheet.addEventListener('error', done);
	document.head.append(sheet);
});

// keyOf uses getAttribute, because form.id would return the form's input named "id".
const keyOf = n => n.nodeType === 1 ? n.getAttribute('id') || n.dataset.k || '' : '';

// morph updates node a in place to match node b. It reuses unchanged nodes, which preserves the
// focus, the selection and open details elements.
export function morph(a, b) {
	if (a.nodeName !== b.nodeName || keyOf(a) !== keyOf(b)) return a.replaceWith(b);
	if (a.nodeType === 3) {
		if (a.data !== b.data) a.data = b.data;
		return;
	}
	for (const { name } of [...a.attributes]) if (!b.hasAttribute(name) && name !== 'open' && name !== 'style') a.removeAttribute(name);
	for (const { name, value } of b.attributes) if (name !== 'style' && a.getAttribute(name) !== value) a.setAttribute(name, value);
	for (const p of b.style) a.style.setProperty(p, b.style.getPropertyValue(p));
	if (a.type === 'checkbox') a.checked = b.checked;
	else if (a.matches('input, textarea, select')) return a !== document.activeElement && a.value !== b.value ? void (a.value = b.value) : undefined;
	const keyed = new Map([...a.children].filter(keyOf).map(c => [keyOf(c), c]));
	let old = a.firstChild;
	for (const want of [...b.childNodes]) {
		const same = keyOf(want) ? keyed.get(keyOf(want)) : old && !keyOf(old) ? old : undefined;
		if (!same) {
			a.insertBefore(want, old);
			continue;
		}
		if (same !== old) a.insertBefore(same, old);
		else old = old.nextSibling;
		morph(same, want);
	}
	while (old) {
		const next = old.nextSibling;
		old.remove();
		old = next;
	}
}

// path encodes an ID as one URL path segment, with ~ for each slash and a comma for the ~ of a
// task. All API URLs are relative, so the dashboard works under any prefix.
export const path = id => encodeURIComponent(id.replaceAll('~', ',').replaceAll('/', '~')).replace(/%(3A|40|2C)/g, decodeURIComponent);

export class Problem extends Error {
	constructor(p) {
		super(p.detail || p.title);
		Object.assign(this, p);
	}
	get text() { return sentence(this.message, this.remedy); }
}

// parse preserves integers that are too large for a JavaScript number, in browsers that support
// JSON.rawJSON.
const exact = (_, v, at) => Number.isInteger(v) && !Number.isSafeInteger(v) && at?.source && JSON.rawJSON ? JSON.rawJSON(at.source) : v;
export const parse = text => JSON.parse(text, exact);

// json parses JSON typed by a user. Phone keyboards insert curly quotes, so it also accepts them as
// string delimiters.
export function json(text) {
	for (const t of [text, text.replace(/"(?:[^"\\]|\\.)*"|[“”„‟]([^"“”„‟]*)[“”„‟]/g, (all, inner) => inner === undefined ? all : `"${inner}"`).replaceAll('\u00a0', ' ')]) try { return parse(t); } catch { /* reported below */ }
	const odd = text.match(/[“”„‟‘’]/)?.[0];
	throw new Problem({ title: `invalid JSON${odd ? `: it contains the curly quote ${odd}` : ''}`, remedy: odd ? 'use " instead' : 'use the form {"key": "value"}' });
}

// The session cookie is valid only with its key, which other ports of this host cannot read. The key
// must not appear in a URL, where logs and the metadata of downloaded files would keep it.
const keyHeader = 'Belfry-Session-Key', keyItem = 'belfrySessionKey' + new URL('.', location).pathname;
export const sessionKey = () => localStorage.getItem(keyItem);
export const forgetSessionKey = () => localStorage.removeItem(keyItem);

// send is fetch for the API. It sends the session key, and stores the new key after a sign-in.
export async function send(url, options = {}) {
	const key = sessionKey();
	const r = await fetch('api/v1/' + url, { ...options, headers: { ...options.headers, ...key && { [keyHeader]: key } } }).catch(() => {
		throw new Problem({ title: 'The pod that serves this page is not responding' });
	});
	if (r.headers.has(keyHeader)) localStorage.setItem(keyItem, r.headers.get(keyHeader));
	return r;
}

export async function api(method, url, body, headers) {
	return decode(await send(url, { method, headers: { 'Content-Type': body instanceof Blob ? 'text/plain' : 'application/json', ...headers }, body: body instanceof Blob ? body : body && JSON.stringify(body) }));
}

// decode returns the JSON body of a response, or throws its problem.
export async function decode(r) {
	const answer = r.status === 204 ? null : await r.text().then(parse).catch(() => {
		throw new Problem({ status: r.status, title: r.ok ? 'The response is incomplete or comes from a proxy' : r.statusText });
	});
	if (!r.ok) throw new Problem({ status: r.status, ...answer });
	if (answer?.now) clock(answer.now);
	return answer;
}

// latestOnly returns a function that creates a get function, which reads a URL. Each get function
// replaces the previous one, whose calls then never settle, so a late response has no effect. Its
// method isLatest reports whether it is still in use.
export function latestOnly(read = url => api('GET', url)) {
	let latest;
	const never = () => new Promise(() => {});
	return () => {
		const get = url => get === latest ? read(url).finally(() => get === latest || never()) : never();
		get.isLatest = () => get === latest;
		latest = get;
		return get;
	};
}

export const sleep = ms => new Promise(done => setTimeout(done, ms));

// poll repeatedly reads a resource that does not arrive in an event stream, and passes it to use. The
// source is a URL, or an async function that reads through get. A caller that has just read the
// resource sets waitFirst.
//
// Slow resources are read less often, and errors are ignored because follow reports them. The
// loop ends when get is replaced; see latestOnly.
export async function poll(get, source, use, { interval = 2000, waitFirst = false } = {}) {
	const maxBackoff = 28_000;
	const read = typeof source === 'string' ? () => get(source) : source;
	if (waitFirst) await sleep(interval);
	while (get.isLatest()) {
		const start = performance.now();
		const got = !document.hidden && await read().catch(() => null);
		const backoff = Math.min(5 * (performance.now() - start), maxBackoff);
		if (got) use(got);
		await sleep(interval + backoff);
	}
}

// The dashboard uses the store's clock, never the browser's.
let offset = 0;
export const clock = now => { offset = Date.parse(now) - Date.now(); };
export const now = () => Date.now() + offset;

export const here = Intl.DateTimeFormat().resolvedOptions().timeZone;
export const zone = {
	get utc() { return localStorage.belfryZone === 'UTC' || here === 'UTC'; },
	toggle() { localStorage.belfryZone = this.utc ? '' : 'UTC'; },
	get name() { return this.utc ? 'UTC' : here; },
};
export const city = name => name.split('/').pop().replaceAll('_', ' ');
const formats = {};
export function parts(t, name = zone.name) {
	const f = formats[name] ||= new Intl.DateTimeFormat('en-GB', { timeZone: name, hourCycle: 'h23', weekday: 'short', year: 'numeric', month: 'short', day: 'numeric', hour: '2-digit', minute: '2-digit' });
	return Object.fromEntries(f.formatToParts(new Date(t)).map(p => [p.type, p.type === 'month' ? p.value.slice(0, 3) : p.value]));
}
export const hm = (t, name) => { const p = parts(t, name); return `${p.hour}:${p.minute}`; };

// at formats a time in the shortest unambiguous form.
export function at(t, name, dated) {
	const [p, n] = [parts(t, name), parts(now(), name)], far = new Date(t) - now();
	if (!dated && p.day === n.day && p.month === n.month && p.year === n.year) return hm(t, name);
	return `${p.weekday} ${Math.abs(far) < 6 * 864e5 ? '' : `${p.day} ${p.month}${p.year === n.year ? '' : ' ' + p.year} `}${hm(t, name)}`;
}

// dated formats a date that has no time zone, such as 2026-12-25.
export function dated(day) {
	const p = parts(day + 'T12:00Z', 'UTC');
	return `${p.weekday} ${p.day} ${p.month}` + (p.year === parts(now()).year ? '' : ' ' + p.year);
}

// days reports whether any of the times is not today. Callers then show the day for all of them.
export const days = list => list.some(t => parts(t).day !== parts(now()).day);

// both formats a time and appends the time in the job's zone if that differs.
export const both = (t, name, dated) => at(t, undefined, dated) + (name && hm(t, name) !== hm(t) ? ` (${hm(t, name)} in ${city(name)})` : '');

// instant parses the value of a datetime-local input in the page's time zone, and local is its
// inverse.
export const instant = text => new Date(zone.utc ? text + 'Z' : text);
export const local = t => new Date(t - (zone.utc ? 0 : new Date(t).getTimezoneOffset() * 6e4)).toISOString().slice(0, -1).replace(/(:00)?\.000$/, '');
export const minute = t => local(t - t % 6e4);

export function span(ms, exact) {
	const sec = Math.abs(ms) / 1000;
	if (exact && sec < .001) return 'less than 1 ms';
	if (sec < 1) return `${Math.round(sec * 1000)} ms`;
	if (sec < 60) return `${sec < 9.95 ? +sec.toFixed(1) : Math.round(sec)} s`;
	for (const [big, small, size, unit, end] of [['min', 's', 60, 1, 3600], ['h', 'min', 3600, 60, 172800], ['d', 'h', 86400, 3600, Infinity]]) {
		if (sec >= end) continue;
		const rest = Math.floor(sec % size / unit), n = Math.floor(sec / size);
		return `${n} ${big}` + (rest && n < 10 ? ` ${rest} ${small}` : '');
	}
}

// rel shows a relative time that updates every second, such as "in 4 min" or "3 s ago". If bare is
// set, it shows only the elapsed duration.
const relText = (t, bare) => {
	const ms = Date.parse(t) - now(), coarse = Math.round(ms / 1000) * 1000;
	if (bare) return span(Math.max(1000, -coarse));
	return Math.abs(ms) < 1000 ? 'now' : ms > 0 ? `in ${span(coarse)}` : `${span(coarse)} ago`;
};
export const rel = (t, bare) => h('time', { datetime: t, title: at(t), 'data-rel': bare ? 'bare' : 'rel' }, relText(t, bare));
setInterval(() => {
	for (const e of document.querySelectorAll('[data-rel]')) {
		const text = relText(e.dateTime, e.dataset.rel === 'bare');
		if (e.textContent !== text) e.textContent = text;
	}
}, 1000);

// times converts the timestamps in a text to the page's time zone. Unless plain is set, it also
// reformats Go durations.
const units = { h: 36e5, m: 6e4, s: 1e3, ms: 1, 'µs': 1e-3 };
const lengths = text => text.replace(/(?<![\w.])(?:\d+(?:\.\d+)?(?:h|ms|m|s|µs))+(?!\w)/g, all => span([...all.matchAll(/([\d.]+)(\D+)/g)].reduce((sum, [, n, unit]) => sum + n * units[unit], 0), true));
export const times = (text, plain) => text.split(/(\d{4}-\d\d-\d\dT[\d:.]+Z)/).map((t, i) => i % 2 ? h('time', { datetime: t, title: t }, at(t)) : plain ? t : lengths(t));
const ended = text => cap(text) + (/[.?!]$/.test(text) ? '' : '.');
export const sentence = (problem, remedy) => ended(problem) + (remedy ? ' ' + ended(remedy) : '');
export const cap = text => text.charAt(0).toUpperCase() + text.slice(1);
export const plural = (n, one, many = one + 's') => `${n.toLocaleString('en')} ${n === 1 ? one : many}`;

// Each state has a color class, an icon path and a label.
const ring = 'M8 14A6 6 0 1 1 8 2a6 6 0 0 1 0 12', tick = 'M3.5 8.5l3 3 6-7', cross = 'M4 4l8 8M12 4l-8 8', clockFace = ring + 'M8 5v3.5l2.5 1.5', play = 'M5.5 3.5l7 4.5-7 4.5z', skip = 'M4 3l5 5-5 5M12 3v10', warn = 'M8 2l6.5 11.5h-13zM8 6.5v3M8 11.6v.1', stop = 'M3.5 3.5h9v9h-9z', again = 'M13 8a5 5 0 1 1-1.6-3.7M12.5 1.5v3.3H9.2';
const states = {
	succeeded: ['ok', tick, 'done'], failed: ['bad', cross, 'failed'], 'timed-out': ['bad', clockFace, 'timed out'], lost: ['bad', warn, 'lost (pod died)'], cancelled: ['ok', stop, 'cancelled'],
	'skipped-misfire': ['late', skip, 'missed'], 'skipped-overlap': ['late', skip, 'skipped'], skipped: ['ok', skip, 'skipped'],
	started: ['run', play, 'running'], claimed: ['run', play, 'starting'], queued: ['ok', clockFace, 'queued'],
	ahead: ['ok', ring, 'upcoming'], off: ['ok', 'M4 8h8', 'excluded date'], waiting: ['ok', 'M8 8v.1', 'waiting'], paused: ['ok', 'M5.5 3v10M10.5 3v10', 'paused'], finished: ['ok', tick, 'finished'],
	retrying: ['late', again, 'retrying'], late: ['late', clockFace, 'late'], skipping: ['late', skip, 'cannot keep up'], stuck: ['bad', clockFace, 'stuck'], overdue: ['bad', clockFace, 'overdue'], unserved: ['bad', warn, 'no pod can run it'],
	'run-failed': ['late', cross, 'manual run failed'],
};
Object.assign(states, { running: states.started, held: ['late', states.paused[1], 'on hold'], snoozed: ['ok', clockFace, 'snoozed'], tasks: states.failed, failing: ['bad', cross, 'failing'], unreadable: ['bad', warn, 'unreadable'], blocked: ['bad', warn, 'blocked'], pod: states.unserved, store: states.unserved, silent: states.overdue, miscounted: states.unserved });
const state = kind => states[kind] || states.waiting;
export const tone = kind => state(kind)[0];
export const word = kind => state(kind)[2];
// kindOf distinguishes a fire time that a user skipped from one that was missed.
export const kindOf = o => o.kind === 'skipped-misfire' && (o.on_request || o.reason?.startsWith('skipped on request') || Date.parse(o.ended) < Date.parse(o.through || o.fire)) ? 'skipped' : o.kind;
export const mark = (kind, plain) => h('svg.mark.' + tone(kind), { viewBox: '0 0 16 16', role: plain ? undefined : 'img', 'aria-label': plain ? undefined : word(kind), 'aria-hidden': plain && 'true' }, h('path', { d: state(kind)[1] }));

export const link = (id, fire) => `#/jobs/${path(id)}` + (fire ? `?fire=${fire}` : '');

// named renders a job ID. If space is short, the folder prefix is truncated before the name.
export const named = id => { const cut = id.lastIndexOf('/') + 1; return [cut > 0 && h('span.dir', id.slice(0, cut)), h('span.leaf', id.slice(cut))]; };
export const jobLink = (id, fire) => h('a.job', { href: link(id, fire), title: id }, named(id));
export const button = (text, what, data, key) => h('button', { type: 'button', 'data-do': what, ...data, 'aria-keyshortcuts': key }, text);

// retryText returns the label of a task's retry button, if the task can be retried. The argument start
// is the time of its next attempt.
export function retryText(state, start, deadline) {
	if (Date.parse(deadline) <= now()) return;
	if (['retrying', 'snoozed'].includes(state)) return Date.parse(start) > now() && 'Retry now';
	return failures.includes(state) && 'Retry';
}
export const failures = ['failed', 'timed-out', 'lost', 'skipped-misfire'];

export const search = values => new URLSearchParams(Object.entries(values).filter(([, v]) => v));
export const logLink = (id, values) => `#/log/${path(id)}?${search(values)}`;

export const size = n => n < 1e3 ? `${n} bytes` : n < 999950 ? `${(n / 1e3).toFixed(1)} kB` : n < 99995e4 ? `${(n / 1e6).toFixed(1)} MB` : `${(n / 1e9).toFixed(1)} GB`;

// cutNote describes an output of which only the end is shown.
export function cutNote(text, wrote) {
	const n = new Blob([text]).size;
	return wrote > n && `Showing the last ${n < 1e3 ? size(n) : `${Math.round(n / 1024)} KiB`} of ${size(wrote)}. `;
}

// jobNames names a single job, or counts several.
export const jobNames = list => list.length === 1 ? list[0] : plural(list.length, 'job');
