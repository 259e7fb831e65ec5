// The chart of a job's durations. It reads the archive, so it loads only when the page opens and on
// request, and not with each live update.
import { h, api, path, search, at, now, span, plural, sentence, times, button } from './lib.js';

const day = 864e5;
const periods = [['All', 0], ['30 days', 30], ['7 days', 7], ['24 hours', 1]];

// view holds the job and the selected period, and then the response in chart or the error in problem.
let view;

export function open(id, draw) {
	view = { id, draw };
	// A task runs only once.
	if (!id.includes('~')) select({ days: 0 });
}

// select loads the runs of the given number of days, or all runs for 0, that ended before until.
export async function select({ days, until }) {
	const asked = { id: view.id, draw: view.draw, days: +days };
	view = asked;
	asked.draw();
	const since = asked.days && new Date(now() - asked.days * day).toISOString();
	try {
		asked.chart = await api('GET', `jobs/${path(asked.id)}/durations?${search({ since, until })}`);
	} catch (problem) {
		asked.problem = problem;
	}
	if (view === asked) asked.draw();
}

export function render() {
	if (view?.days === undefined) return null;
	const period = ([text, days]) => button(text, 'chart', { 'data-days': days, 'aria-pressed': String(days === view.days) });
	return h('section.durations', { 'data-k': 'durations' },
		h('h2', 'Durations'),
		h('div.chips.acts', { role: 'group', 'aria-label': 'Period' }, periods.map(period), button('Refresh', 'chart', { 'data-days': view.days })),
		view.chart ? content(view.chart) : h('p.soft.pending', view.problem?.text || 'Loading…'));
}

function content(chart) {
	const earlier = { 'data-days': view.days, 'data-until': chart.earlier };
	return [
		h('p', { role: 'status' }, summary(chart)),
		(chart.notes || []).map(note => h('p.late', times(sentence(note), true))),
		chart.earlier && h('p', button('Show earlier runs', 'chart', earlier)),
		!chart.archived && h('p.soft', 'There is no archive, so this covers only the recent runs that the store keeps.'),
		chart.buckets.length > 0 && [figure(chart), table(chart.buckets)],
	];
}

const duration = ms => span(ms, true);
const dateOf = time => at(time, undefined, true);
const sum = (buckets, field) => buckets.reduce((n, bucket) => n + bucket[field], 0);

function summary({ buckets, trend }) {
	if (!buckets.length) return 'No runs ended in this period.';
	const failed = sum(buckets, 'failed');
	const runs = plural(sum(buckets, 'succeeded'), 'successful run') + (failed ? ` and ${plural(failed, 'failed run')}.` : '.');
	if (!trend) return runs;
	const first = trend.first_median_ms;
	const last = trend.last_median_ms;
	return `${runs} ${trend.significant ? verdict(first, last) : ''}The median was ${duration(first)} in the first ${plural(trend.runs, 'run')}, ` +
		`and ${duration(last)} in the last ${trend.runs.toLocaleString('en')}.`;
}

// verdict names a change of at least 25%. It ignores one below 100 ms, which is usually noise.
function verdict(first, last) {
	if (Math.abs(last - first) < 100 || Math.max(first, last) < 1.25 * Math.min(first, last)) return '';
	return last > first ? 'The job has become slower. ' : 'The job has become faster. ';
}

// roundUp returns the top of the vertical axis, which has a round value at half its height too.
function roundUp(ms) {
	const unit = [36e5, 6e4, 1e3].find(size => ms > size) || 1;
	const decade = unit * 10 ** Math.floor(Math.log10(Math.max(1, ms / unit)));
	const steps = decade === unit ? [2, 3, 4, 5, 6, 8, 10] : [1, 1.2, 1.6, 2, 3, 4, 5, 6, 8, 10];
	return decade * steps.find(step => step * decade >= ms);
}

function figure(chart) {
	const { buckets } = chart;
	const middle = bucket => (Date.parse(bucket.from) + Date.parse(bucket.to)) / 2;
	const start = Date.parse(buckets[0].from);
	const length = Date.parse(buckets.at(-1).to) - start;
	const top = roundUp(Math.max(...buckets.flatMap(bucket => [bucket.max_ms, bucket.failed_max_ms])));
	const x = bucket => length ? 100 * (middle(bucket) - start) / length : 50;
	const points = (list, field) => list.map(bucket => `${x(bucket).toFixed(2)} ${(100 - 100 * bucket[field] / top).toFixed(2)}`);
	const line = list => list.map((point, i) => (i ? 'L' : 'M') + point).join('');
	const dots = list => list.map(point => `M${point}h0`).join('');
	const succeeded = buckets.filter(bucket => bucket.succeeded);
	const failed = buckets.filter(bucket => bucket.failed);
	return h('figure',
		h('div.ticks.vertical', { 'aria-hidden': 'true' }, h('span', span(top)), h('span', span(top / 2)), h('span', '0')),
		h('svg', { viewBox: '0 0 100 100', preserveAspectRatio: 'none', role: 'img', 'aria-label': `Chart of the durations. ${summary(chart)}` },
			h('path.grid', { d: 'M0 0H100M0 50H100M0 100H100' }),
			h('path.longest', { d: line(points(succeeded, 'max_ms')) }),
			h('path.median', { d: line(points(succeeded, 'median_ms')) }),
			h('path.points', { d: dots(points(succeeded, 'median_ms')) }),
			h('path.failures', { d: dots(points(failed, 'failed_max_ms')) })),
		h('div.ticks.horizontal', h('span', dateOf(start)), h('span', dateOf(start + length))),
		h('figcaption.soft', 'Solid line: median. Dotted line: longest successful run.', failed.length > 0 && ' Red squares: longest failed run.'));
}

// table has the chart's values for screen readers, and for anyone who needs exact numbers.
function table(buckets) {
	const row = bucket => h('tr',
		h('th', { scope: 'row' }, dateOf(bucket.from)),
		h('td', bucket.succeeded.toLocaleString('en')),
		h('td', bucket.succeeded ? duration(bucket.median_ms) : '–'),
		h('td', bucket.succeeded ? duration(bucket.max_ms) : '–'),
		h('td', bucket.failed.toLocaleString('en')));
	const headings = ['From', 'Done', 'Median', 'Longest', 'Failed'].map(text => h('th', { scope: 'col' }, text));
	return h('details', { 'data-k': 'values' },
		h('summary', 'Values as a table'),
		h('table', h('thead', h('tr', headings)), h('tbody', buckets.toReversed().map(row))));
}
