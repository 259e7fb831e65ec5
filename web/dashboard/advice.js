// Shows the cause and the remedy of a problem. The server words a cause for a terminal, with timestamps
// in UTC. It sends a remedy that has actions as parts (see RemedyPart in package health).
import { h, at, link, times, search } from './lib.js';

// timeWord matches a timestamp or a Go duration, unless it is part of a name.
const timeWord = /(?<=[ (])(\d{4}-\d\d-\d\dT[\d:.]+Z|(?:\d+(?:\.\d+)?(?:h|ms|m|s|µs))+)(?=[,;:.)]*(?: |$))/;
const impossible = word => word.endsWith('Z') && isNaN(Date.parse(word));

// readable formats the times and durations in a cause as the rest of the page does.
export const readable = text => text.split(timeWord).map((part, i) => i % 2 && !impossible(part) ? times(part) : part);

function part({ text, time, page, job, fire, query }) {
	if (time) return at(time);
	if (!page) return text;
	const href = job ? link(job, fire) : `#/${page}` + (query ? `?${search(query)}` : '');
	return href === location.hash ? text : h('a', { href }, text);
}

// advice renders a remedy, with links to the pages that carry out its actions. A remedy without parts
// is shown as it is, so that the user can copy its command.
export const advice = (text, parts) => parts ? parts.map(part) : [text];
