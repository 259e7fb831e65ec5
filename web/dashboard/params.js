// Job parameters and descriptions, as the pages of a job show them.
import { h } from './lib.js';

// values lists the parameter values of a run.
export const values = params => params && h('dl.facts.params', { 'aria-label': 'Parameters' },
	Object.entries(params).map(([name, value]) => [h('dt', name), h('dd', value === '' ? h('span.soft', 'empty') : h('bdi', value))]));

// about shows the description and the runbook link of a job.
export function about(job) {
	const runbook = /^https?:\/\//i.test(job?.runbook) && h('a', { href: job.runbook, target: '_blank', rel: 'noopener noreferrer' }, 'Runbook');
	return (job?.description || runbook) && h('p.about', job.description && job.description.trim() + ' ', runbook);
}
