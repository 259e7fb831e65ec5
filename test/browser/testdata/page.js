// Runs in every page before the dashboard's own scripts. It provides the actions of the tests.
//
// The dashboard redraws whenever a response arrives, so an element can move or be replaced between
// two commands of the test. Each action therefore finds its element and acts on it in one task. It
// returns false if the element is not ready yet.
(() => {
	// Toasts disappear after a few seconds, which a slow test would miss.
	const toastLife = 8000, schedule = setTimeout;
	window.setTimeout = (f, delay, ...args) => delay === toastLife && String(f).includes('remove') ? 0 : schedule(f, delay, ...args);

	// elementAt returns the element that a mouse would hit. It looks through the toasts, because they
	// would disappear for a real user.
	const elementAt = (x, y, wanted) => document.elementsFromPoint(x, y).find(e => wanted.closest('#toasts') || !e.closest('#toasts'));

	window.testing = {
		// shown is the URL for which the dashboard has most recently chosen a page.
		shown: location.href,

		// click clicks an element if it is visible and nothing covers it.
		click(selector) {
			const e = document.querySelector(selector);
			e?.scrollIntoView({ block: 'center', inline: 'nearest' });
			const box = e?.getClientRects()[0];
			const hit = box && elementAt(box.x + box.width / 2, box.y + box.height / 2, e);
			if (!hit || !e.contains(hit) || e.disabled) return false;
			const send = type => hit.dispatchEvent(new MouseEvent(type, { bubbles: true, cancelable: true }));
			if (send('mousedown')) e.focus({ preventScroll: true });
			send('mouseup');
			send('click');
			return true;
		},

		// type sets a field's value. It focuses the field first, as a user does, because a redraw resets
		// the other fields.
		type(selector, text) {
			const e = document.querySelector(selector);
			if (!e) return false;
			e.focus({ preventScroll: true });
			e.value = text;
			for (const type of ['input', 'change']) e.dispatchEvent(new Event(type, { bubbles: true }));
			return true;
		},
	};
	addEventListener('hashchange', e => { testing.shown = e.newURL; });
})();
