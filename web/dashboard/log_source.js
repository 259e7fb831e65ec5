// Loads the lines for the log page, and keeps them up to date while the attempt is running.
import { api, path, search, sleep } from './lib.js';

export const perPage = 200;
const contextLines = 2;
const maxRows = 2000;
const pollInterval = 2000;
// The end of a log can reach the archive a few seconds after the run has ended.
const pollsAfterEnd = 5;
// A search reads the whole last line, which can be a progress bar that has grown for hours.
const pollsPerLineSearch = 15;
// A request for this line returns the state of a log without reading any of its output.
const beyondEnd = 2 ** 31 - 1;

// A LogSource holds the rows for one URL of the log page. The page provides these functions:
// isOpen reports whether it still shows that URL, atEnd whether the reader is at the last row, and
// changed redraws it.
export class LogSource {
	rows = [];
	next = 0; // first line of the next page; 0 at the end of the log
	live = false; // the attempt is running
	following = true; // the reader has not stopped the updates
	tailing = false; // the rows have reached the end of the log, so new lines belong to them
	log;
	notes;
	error;
	#endedPolls = 0;
	#shown; // the state of the log when the rows were read
	#skippedSearches = 0;

	constructor(job, query, page) {
		this.job = job;
		this.query = query;
		this.page = page;
		this.from = +query.line || 1;
	}

	// runPath selects the same run for as long as the page is open, even if the job starts another.
	get runPath() {
		const fire = this.log?.fire || this.query.fire;
		return `runs/${path(this.job)}${fire ? '@' + encodeURIComponent(fire) : ''}`;
	}

	// polling reports whether the log or the rows can still change.
	get polling() {
		if (!this.log && this.error?.elsewhere?.certain) return false;
		return (!this.log?.complete || this.#stale) && this.#endedPolls < pollsAfterEnd;
	}

	// stale reports whether the log has changed since the rows reached its end.
	get #stale() {
		return this.tailing && JSON.stringify(this.log) !== JSON.stringify(this.#shown);
	}

	async run() {
		await this.#update(() => this.#open());
		while (this.page.isOpen() && this.polling) {
			await sleep(pollInterval);
			if (!this.page.isOpen() || !this.following || document.hidden) continue;
			await this.#update(() => this.log ? this.#poll() : this.#open());
		}
	}

	async #update(load) {
		try {
			await load();
			this.error = null;
		} catch (error) {
			this.error = error;
		}
		await this.#checkLive();
		if (this.page.isOpen()) this.page.changed();
	}

	// checkLive asks the store, because the log of a killed pod is also incomplete.
	async #checkLive() {
		if (this.log?.complete) {
			this.live = false;
			return;
		}
		try {
			const run = await api('GET', `${this.runPath}/output`);
			this.live = run.live && (!this.log || run.attempt === this.log.attempt);
		} catch (error) {
			if (!(error.status < 500)) return; // keep polling through an outage
			this.live = false;
		}
		this.#endedPolls = this.live ? 0 : this.#endedPolls + 1;
	}

	async #read(line, limit = perPage) {
		const { q } = this.query;
		const attempt = this.log?.attempt || this.query.attempt;
		const got = await api('GET', `${this.runPath}/log?${search({ attempt, line, q, context: q && contextLines, limit })}`);
		return { styled: [], ...got }; // a page without lines omits the member
	}

	// open loads the first rows. The log of a running attempt opens at its end.
	async #open() {
		const got = await this.#read(this.query.line);
		this.#replace(got, this.from);
		if (this.query.line || this.query.q) return;
		await this.#checkLive();
		if (this.live && got.next) await this.#skipToEnd(got.log);
	}

	// skipToEnd leaves room in the page for lines that arrive in the meantime.
	async #skipToEnd(log) {
		const redraws = log.redraws || 0;
		const from = Math.max(1, log.lines - Math.max(perPage / 2, redraws));
		this.#replace(await this.#read(from, perPage + redraws), from);
		this.tailing = true;
	}

	// poll updates the state of the log, and reads lines only if the page needs them.
	async #poll() {
		if (!this.log.complete) this.#describe(await this.#read(beyondEnd));
		if (!this.#stale && !(this.tailing && this.next)) return;
		if (this.rows.length >= maxRows && !this.page.atEnd()) return;
		if (this.#searchCanWait()) {
			this.#skippedSearches++;
			return;
		}
		this.#skippedSearches = 0;
		await this.#extend();
	}

	#searchCanWait() {
		const sameLine = !this.next && this.log.lines === this.#shown.lines;
		return this.query.q && sameLine && this.live && !this.log.complete && this.#skippedSearches + 1 < pollsPerLineSearch;
	}

	// extend adds new rows. It reads the last line again, because that line may have been unfinished,
	// and the lines before it, because they can have been redrawn or be the context of a new match.
	async #extend() {
		const { q } = this.query;
		const redraws = this.log.redraws || 0;
		const last = Math.min(this.next || Infinity, this.#shown.lines - redraws);
		const got = await this.#read(Math.max(this.from, q ? last - contextLines : last), perPage + redraws);
		if (!this.following) return;
		if (got.log.redraws > redraws) { // the cursor has just gone further up
			this.#describe(got);
			return this.#extend();
		}
		if (got.next && !q && this.page.atEnd()) return this.#skipToEnd(got.log);
		const rows = new Map(this.rows.filter(row => row.number < last).map(row => [row.number, row]));
		for (const row of got.styled) rows.set(row.number, row);
		// A match that has been overwritten must not leave its context behind.
		const matches = [...rows.values()].filter(row => !row.context);
		const isNeeded = row => !row.context || matches.some(match => Math.abs(match.number - row.number) <= contextLines);
		const all = [...rows.values()].filter(isNeeded).sort((a, b) => a.number - b.number);
		const dropped = this.page.atEnd() ? Math.max(0, all.length - maxRows) : 0;
		this.#replace({ ...got, styled: all.slice(dropped) }, dropped ? all[dropped].number : this.from);
	}

	#describe(got) {
		this.log = got.log;
		this.notes = got.notes || [];
	}

	#replace(got, from) {
		this.#describe(got);
		this.#shown = got.log;
		this.rows = got.styled;
		this.next = got.next;
		this.from = from;
		this.tailing ||= !got.next;
	}
}
