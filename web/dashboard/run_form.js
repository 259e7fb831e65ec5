// The dialog that starts manual runs. It has an input for each parameter of a single job, and leaves
// all validation to the server.
import { h, api, json, path, jobNames, sentence } from './lib.js';
import { ask, field, toast } from './dialog.js';
import { can, jobTarget } from './access.js';
import { about } from './params.js';
import { downstreamNote } from './downstream.js';

// An input has the name of the field in the server's errors.
const nameOf = param => 'params.' + param.name;

const defaultOf = param => param.default ?? (param.type === 'boolean' && !param.required ? 'false' : '');

function control(param, value) {
	const props = { id: nameOf(param), name: nameOf(param), 'aria-required': param.required && 'true', 'aria-describedby': 'about-' + nameOf(param) };
	const choices = param.type === 'boolean' ? ['false', 'true'] : param.choices;
	if (!choices) {
		return h('input', { ...props, type: param.type === 'date' ? 'date' : 'text', value, autocomplete: 'off', autocapitalize: 'off', autocorrect: 'off', spellcheck: 'false' });
	}
	// An earlier run's value stays selected even if it is no longer a choice, so that the server
	// rejects it and no other value runs in its place.
	const options = new Set([...defaultOf(param) ? [] : [''], ...choices, value]);
	return h('select', props, [...options].map(choice => h('option', { value: choice, selected: choice === value }, choice || (param.required ? 'Choose…' : 'None'))));
}

function input(param, earlier) {
	return h('div.param',
		h('label', { for: nameOf(param) }, param.name, param.required && h('span.soft', ' (required)')),
		control(param, earlier.get(param.name) ?? defaultOf(param)),
		h('div', { id: 'about-' + nameOf(param) }, param.help && h('p.soft', param.help), h('p.problem', { role: 'alert' })));
}

// markInvalid shows each error below its input, and reports whether there was such an error.
function markInvalid(inputs, errors = []) {
	let first;
	for (const box of inputs) {
		const element = box.querySelector('[name]'), error = errors.find(e => e.field === element.name);
		const text = error ? sentence(error.problem, error.remedy) : '', help = box.querySelector('p.soft');
		box.querySelector('.problem').textContent = text;
		if (help) help.hidden = text.includes(help.textContent.trim()); // the error may repeat the help
		element.ariaInvalid = error ? 'true' : null;
		first ||= error && element;
	}
	first?.focus();
	return !!first;
}

// bodyOf returns the request body for the values of the form.
function bodyOf(form, params, storedPayload) {
	const body = {};
	if (form.payload && form.payload !== storedPayload) body.payload = json(form.payload);
	if (params.length) body.params = Object.fromEntries(params.map(param => [param.name, form[nameOf(param)]]));
	return body;
}

// askToRun opens the dialog for a list of job IDs. repeated holds the values of an earlier run, if
// any, and done receives the first job's run and whether it has parameters.
export async function askToRun(list, repeated, done) {
	const { definition, join } = list.length === 1 ? await api('GET', 'jobs/' + path(list[0])) : {};
	const params = definition?.params || [], earlier = new Map(Object.entries(repeated || {}));
	const inputs = params.map(param => input(param, earlier));
	const removed = [...earlier.keys()].filter(name => !params.some(param => param.name === name));
	const payload = definition?.payload === undefined ? '' : JSON.stringify(definition.payload, null, 2);
	const mayChangePayload = definition && !params.length && can('run_with_payload', jobTarget(list[0], definition));
	const downstream = await downstreamNote(list, definition);

	// If the request fails for some jobs, the next click starts only those.
	const started = new Map();
	ask(`Run ${jobNames(list)} ${repeated ? 'again' : 'now'}?`, [
		about(definition),
		join?.missing?.length > 0 && h('p.late', `This run does not wait for ${join.missing.join(', ')}.`),
		removed.length > 0 && h('p.late', `The earlier run also set ${removed.join(', ')}, which the job no longer has.`),
		inputs,
		downstream,
		mayChangePayload && h('details', h('summary', 'Use a different payload'), field('Payload for this run only', 'payload', { rows: 5, spellcheck: 'false' }, 'textarea', payload)),
	], 'Run now', async form => {
		const body = bodyOf(form, params, payload);
		let wrong;
		await Promise.all(list.map(job => started.has(job) || api('POST', `jobs/${path(job)}/runs`, body).then(run => started.set(job, run), e => { wrong = e; })));
		if (markInvalid(inputs, wrong?.errors)) throw Error('The job was not started. Correct the marked values.');
		if (wrong) throw started.size ? Error(`${jobNames([...started.keys()])} started and will not start again. ${wrong.text}`) : wrong;
		toast(`${jobNames(list)} started`);
		done(started.get(list[0]), params.length > 0);
	});
	inputs[0]?.querySelector('[name]').focus();
}
