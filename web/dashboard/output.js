// Shows a job's output. The server parses the escape sequences and sends spans of styled text.
import { h, loadSheet } from './lib.js';

const styles = ['color', 'background', 'bold', 'dim', 'italic', 'underline', 'strike'];

let loading;

// loadStyles loads output.css on first use.
export function loadStyles() {
	loading ||= loadSheet('output.css');
	return loading;
}

// styled converts spans to elements and text nodes. It returns the raw text if there are no spans.
export const styled = (spans, raw) => spans?.map(node) ?? raw;

function node(span) {
	if (span.match) return h('mark', span.text);
	const s = span.inverse ? { ...span, color: span.background, background: span.color || '#808080' } : span;
	const classes = styles.filter(name => s[name]).map(name => '.t-' + name).join('');
	if (!classes) return s.text;
	loadStyles();
	return h('span' + classes, { '--color': s.color, '--background': s.background }, s.text);
}
