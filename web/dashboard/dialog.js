// Modal dialogs and toast notifications.
import { h } from './lib.js';

export const toast = (text, undo) => {
	const t = h('p', text, undo && h('button', { type: 'button' }, 'Undo'));
	t.querySelector('button')?.addEventListener('click', () => { t.remove(); undo(); });
	document.getElementById('toasts').append(t);
	setTimeout(() => t.remove(), 8000);
};

// report is like toast, but a message with warnings stays until the user dismisses it.
export function report(text, warnings) {
	if (!warnings?.length) return toast(text);
	const t = h('p', [text, ...warnings].join('. Warning: '), h('button', { type: 'button' }, 'Dismiss'));
	t.lastChild.addEventListener('click', () => t.remove());
	document.getElementById('toasts').append(t);
}

// ask opens a dialog and passes its field values to submit. If submit throws, the dialog stays open
// and shows the error.
export function ask(title, fields, verb, submit, change, leave = 'Cancel') {
	const note = h('div.note', { 'aria-live': 'polite' }), wrong = h('p.problem', { role: 'alert' });
	const form = h('form', { method: 'dialog' }, h('h2', title), fields, note, wrong,
		h('p.acts', h('button.main', { autofocus: verb === 'Run now' }, verb), h('button', { type: 'button', autofocus: verb === 'Delete', hidden: !leave }, leave)));
	const box = h('dialog', { 'aria-label': title }, form), values = () => Object.fromEntries(new FormData(form));
	form.querySelector('.acts [type=button]').addEventListener('click', () => box.close());
	form.addEventListener('input', () => change?.(values(), note, form));
	// A double click must not start a run or a backfill twice.
	let busy;
	form.addEventListener('submit', async e => {
		e.preventDefault();
		if (busy) return;
		busy = true;
		try {
			await submit(values());
			box.close();
		} catch (p) {
			wrong.textContent = p.text || p.message;
			busy = false;
		}
	});
	box.addEventListener('close', () => box.remove());
	document.body.append(box);
	box.showModal();
	change?.(values(), note, form);
}

export const field = (label, name, props, tag = 'input', text = '') => h('label', label, h(tag, { name, autocomplete: 'off', ...props }, text));
