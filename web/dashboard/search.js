// The search field in the header, which matches any part of a job's name or description.
import { h, morph, latestOnly, poll, mark, link } from './lib.js';
import { where } from './jobs.js';

export const searchField = document.getElementById('search');
const list = document.getElementById('found');

// Each result has a URL fragment, and a job or a label. resultsFor is the text that they match.
let results = [], resultsFor = '', selected = 0, problem;
const newSearch = latestOnly();
const stopReading = () => void newSearch();

const typed = () => searchField.value.trim();
const isOpen = () => document.activeElement === searchField && typed() !== '';

// find keeps reading the open results, because the server's snapshot can lack a new job. A cluster with
// a census is searched only once, because each search scans thousands of jobs in the store.
async function find() {
	const text = typed(), get = newSearch();
	if (!text) clear();
	if (!isOpen()) return draw();
	const read = () => get('jobs?limit=8&q=' + encodeURIComponent(text)).catch(error => ({ error }));
	const use = got => {
		if (got.census) stopReading();
		show(got, text);
	};
	use(await read());
	poll(get, read, use, { waitFirst: true });
}

function show(got, text) {
	const kept = text === resultsFor && selected > 0 && results[selected].hash;
	problem = got.error;
	results = problem ? [] : resultsOf(got, text);
	resultsFor = problem ? '' : text;
	selected = Math.max(0, results.findIndex(r => r.hash === kept));
	draw();
}

function resultsOf({ jobs, census }, text) {
	const all = jobs.map(job => ({ job, hash: link(job.id) }));
	if (census?.stopped_early) all.push({ label: 'Search more jobs…', hash: where('', text) });
	return [...all, { label: (all.length ? '' : 'No job found. ') + 'Search tasks…', hash: '#/tasks?' + new URLSearchParams({ prefix: text }) }];
}

function draw() {
	const open = isOpen(), next = list.cloneNode(false);
	searchField.setAttribute('aria-expanded', open);
	searchField.setAttribute('aria-activedescendant', open && results.length ? 'o' + selected : '');
	next.hidden = !open;
	next.append(...results.map(option));
	if (problem) next.append(h('li', problem.text));
	morph(list, next);
}

const option = ({ job, label }, i) => h('li', { id: 'o' + i, role: 'option', 'aria-selected': String(i === selected) },
	label || [mark(job.health.state), job.id, h('span', job.words)]);

function clear() {
	results = [];
	resultsFor = '';
	selected = 0;
	problem = null;
}

function close() {
	searchField.value = '';
	searchField.blur();
	clear();
}

function choose(i) {
	if (!results[i]) return; // the list stays visible for a moment after it is closed
	location.hash = results[i].hash;
	close();
}

// chooseSelected first waits for the results of the current text.
async function chooseSelected() {
	const text = typed();
	if (resultsFor !== text) await find();
	if (text && resultsFor === text && typed() === text) choose(selected);
}

function move(by) {
	if (results.length) selected = (selected + by + results.length) % results.length;
	draw();
}

const keys = { ArrowDown: () => move(1), ArrowUp: () => move(-1), Enter: chooseSelected, Escape: close };
searchField.addEventListener('keydown', e => {
	if (!keys[e.key]) return;
	e.preventDefault();
	keys[e.key]();
});
searchField.addEventListener('input', find);
searchField.addEventListener('focus', find);
searchField.addEventListener('blur', () => {
	if (!isOpen()) stopReading();
	setTimeout(draw, 150);
});
list.addEventListener('mousedown', e => {
	const chosen = e.target.closest('li[id]');
	if (chosen) choose(+chosen.id.slice(1));
});
