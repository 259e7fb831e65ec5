// Job parameters and descriptions, as several pages show them.
import { h } from './lib.js';

// values lists the parameter values of a run.
export const values = params => params && h('dl.facts.values', { 'aria-label': 'Parameters' },
	Object.entries(params).map(([name, value]) => [h('dt', name), h('dd', value === '' ? h('span.soft', 'empty') : h('bdi', value))]));

// about shows the description and the runbook link of a job.
export function about(job) {
	const runbook = /^https?:\/\//i.test(job?.runbook) && h('a', { href: job.runbook, target: '_blank', rel: 'noopener noreferrer' }, 'Runbook');
	return (job?.description || runbook) && h('p.description', job.description && job.description.trim() + ' ', runbook);
}
