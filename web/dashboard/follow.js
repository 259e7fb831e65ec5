// Live updates of a page's resource. They come from an event stream or, if a middleware or proxy breaks
// or buffers the stream, from polling.
import { api, clock, latestOnly, parse, poll, send, sleep, Problem } from './lib.js';

// A stream sends its first event at once, and then one every 4 s unless the store is slow.
const firstEventTimeout = 2000;
const eventTimeout = 10_000;
const responseTimeout = 20_000; // the server gives up a read after 15 s

// After a stream has failed, all pages poll for this long before they try a stream again.
const pollingPeriod = 30_000;
let pollUntil = 0;

// follow keeps a GET resource up to date until close is called on the result. It calls these methods of on:
//
//   state(data)    with the full response
//   change(data)   with the members that have changed
//   problem(p)     if the server has responded with an error
//   alive(polled)  after each response without an error
//   lost(p)        if the server has not responded
export function follow(url, on) {
	let stop;
	function choose() {
		stop?.();
		const left = pollUntil - performance.now();
		stop = left > 0 ? pollFor(left, url, on, choose) : stream(url, on, fallBack);
	}
	function fallBack() {
		pollUntil = performance.now() + pollingPeriod;
		choose();
	}
	choose();
	return { close: () => stop() };
}

// stream calls failed when the stream ends or is buffered. It returns the function that closes the stream.
function stream(url, on, failed) {
	const source = new EventTarget(), closed = new AbortController();
	const newReader = latestOnly(read);
	let watchdog;
	// A silent stream may just be waiting for the store, so it has failed only if a plain request overtakes it.
	function expectEvent(ms) {
		const get = newReader();
		clearTimeout(watchdog);
		watchdog = setTimeout(() => get(url).then(failed), ms);
	}
	expectEvent(firstEventTimeout);
	for (const name of ['state', 'change', 'problem', 'now']) {
		source.addEventListener(name, e => {
			expectEvent(eventTimeout);
			// Only job responses contain payloads, which need exact parsing.
			const data = (url.startsWith('jobs/') ? parse : JSON.parse)(e.data);
			if (data.now) clock(data.now);
			on[name]?.(data);
			if (name !== 'problem') on.alive(false);
		}, { signal: closed.signal });
	}
	const ended = () => closed.signal.aborted || failed();
	readEvents(url, source, closed.signal).then(ended, ended);
	return () => {
		clearTimeout(watchdog);
		newReader(); // ignores a pending request
		closed.abort();
	};
}

// readEvents dispatches the events of a stream to target until the stream ends. It replaces
// EventSource, which cannot send the session key.
async function readEvents(url, target, signal) {
	// Without no-store, the browser's cache would make other requests for the URL wait for this one.
	const r = await send(url, { headers: { Accept: 'text/event-stream' }, cache: 'no-store', signal });
	if (!r.ok || !r.headers.get('Content-Type')?.startsWith('text/event-stream')) return;
	const reader = r.body.pipeThrough(new TextDecoderStream()).getReader();
	for (let rest = '', chunk; !(chunk = await reader.read()).done;) {
		const events = (rest + chunk.value).split('\n\n');
		rest = events.pop();
		for (const text of events) {
			const [, name, data] = text.match(/^event: (\w+)\ndata: (.*)/s) || [];
			if (name) target.dispatchEvent(new MessageEvent(name, { data }));
		}
	}
}

// pollFor polls for ms milliseconds, and then calls done. It returns the function that stops polling.
function pollFor(ms, url, on, done) {
	const end = performance.now() + ms;
	const newReader = latestOnly(read);
	const stop = () => void newReader();
	poll(newReader(), url, ({ data, problem }) => {
		if (data) {
			on.state(data);
			on.alive(true);
		} else if (problem.type?.startsWith('urn:belfry:')) {
			on.problem(problem);
		} else {
			on.lost(problem); // a proxy may have responded in the server's place
		}
		if (problem?.status === 401) stop(); // signing in reloads the page
		else if (performance.now() >= end) done();
	});
	return stop;
}

// read returns the resource or the problem, because poll ignores errors.
async function read(url) {
	const silence = new Problem({ title: 'The pod that serves this page is not responding' });
	try {
		const data = await Promise.race([api('GET', url), sleep(responseTimeout)]);
		return data ? { data } : { problem: silence };
	} catch (problem) {
		return { problem };
	}
}
