// The note in the run form about the jobs that a manual run starts. "belfry job run" has the same rules.
import { h, api, path } from './lib.js';

// condition says when a run of upstream starts the job id, whose status may be unknown. It returns
// nothing if the run never does.
function condition(upstream, id, status) {
	const [onSuccess, onFailure, onEnd] = [upstream.on_success, upstream.on_failure, upstream.on_end].map(ids => ids?.includes(id));
	const requires = status.definition?.requires || [];
	if (requires.includes(upstream.id)) {
		if (!onSuccess && !onEnd) return '';
		return 'succeeds' + (requires.length > 1 ? ` and completes the join of ${requires.join(', ')}` : '');
	}
	if (onEnd) return 'ends';
	if (onSuccess) return onFailure ? 'succeeds or fails' : 'succeeds';
	return 'fails';
}

const linksOf = job => [...new Set([job.on_success, job.on_failure, job.on_end].flatMap(ids => ids || []))].sort();

// statusOf returns null for a job that does not exist, and an empty status for one that cannot be read,
// such as a job outside the token's scope.
const statusOf = id => api('GET', 'jobs/' + path(id)).catch(e => e.status === 404 ? null : {});

// downstreamNote returns the note for the runs of a list of job IDs, or false if they start no job.
// known is the definition of the only job, if the caller has read it.
export async function downstreamNote(list, known) {
	const definitions = known ? [known] : (await Promise.all(list.map(statusOf))).map(status => status?.definition).filter(Boolean);
	const ids = [...new Set(definitions.flatMap(linksOf))];
	const statuses = new Map(await Promise.all(ids.map(async id => [id, await statusOf(id)])));

	const item = (upstream, id) => {
		const status = statuses.get(id), outcome = status && condition(upstream, id, status);
		const run = list.length === 1 ? 'the run' : upstream.id;
		return outcome && h('li', h('b', id), `, ${outcome === 'ends' ? 'when' : 'if'} ${run} ${outcome}`, status.paused && ' (skipped while it is paused)');
	};
	const items = definitions.flatMap(upstream => linksOf(upstream).map(id => item(upstream, id))).filter(Boolean);
	const lead = list.length === 1
		? "This run starts downstream jobs, which get their default values, not this run's parameters or payload:"
		: 'These runs start downstream jobs, which get their default values:';
	return items.length > 0 && h('div.downstream', h('p', lead), h('ul', items));
}
