// Returns the elements and texts that extend past the right edge of the screen or of their dialog. It
// ignores the contents of an element that scrolls or truncates them on purpose.
(() => {
	const screen = document.documentElement.clientWidth;
	const found = new Set();
	const isClipped = e => {
		const isPage = e === document.body || e.matches('dialog');
		return !isPage && (getComputedStyle(e).overflowX !== 'visible' || isClipped(e.parentElement));
	};
	const check = (box, container, name) => {
		const limit = Math.min(screen, container.closest('dialog')?.getBoundingClientRect().right ?? screen);
		if (box.width > 0 && box.right > limit + .5 && container.checkVisibility() && !isClipped(container)) {
			found.add(`${name} ends at ${Math.round(box.right)} px`);
		}
	};
	const nodes = document.createTreeWalker(document.body, NodeFilter.SHOW_ELEMENT | NodeFilter.SHOW_TEXT);
	const range = document.createRange();
	while (nodes.nextNode()) {
		const node = nodes.currentNode;
		const e = node.nodeType === Node.TEXT_NODE ? node.parentElement : node;
		range.selectNode(node);
		const box = e === node ? e.getBoundingClientRect() : range.getBoundingClientRect();
		check(box, node.parentElement, `<${e.localName} class="${e.getAttribute('class') || ''}"> ${node.textContent.slice(0, 30)}`);
	}
	if (document.documentElement.scrollWidth > screen) found.add(`the page is ${document.documentElement.scrollWidth} px wide`);
	return [...found].slice(0, 8);
})()
