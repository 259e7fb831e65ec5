// The page at #/admin, which shows maintenance and tokens together so that older links reach both.
import { poll } from './lib.js';
import { page as maintenance } from './maintenance.js';
import { page as tokensPage, section } from './tokens.js';

let tokens;

export const page = {
	...maintenance,
	enter(id, query, draw, get) {
		maintenance.enter(id, query, draw, get);
		return poll(get, 'tokens', got => {
			tokens = got.tokens;
			draw();
		});
	},
	render: d => [maintenance.render(d), tokens && section('h2', tokens)],
	do: { ...maintenance.do, ...tokensPage.do },
};
