// The part of the header that depends on the user: the name, signing in and out, and the link to the
// tokens.
import { h, morph, api, button, forgetSessionKey } from './lib.js';
import { ask, field } from './dialog.js';
import { user, can } from './access.js';

function describe(grant) {
	const limits = ['prefixes', 'queues', 'handlers'].filter(list => grant[list]);
	return [grant.role, ...limits.map(list => `${list} ${grant[list].join(' ')}`)].join(', ');
}

// drawAccount shows nothing if the server does not know who the user is. It offers to sign out only
// if the session is belfry's own, because belfry cannot end the session of a reverse proxy.
export function drawAccount() {
	document.querySelector('header [href="#/tokens"]').hidden = !user || !can('manage_tokens');
	if (!user) return;
	const hasToken = user.authentication === 'cookie' || user.authentication === 'bearer';
	const name = user.name || hasToken && 'Shared token';
	const how = user.authentication === 'proxy' ? 'Signed in through a reverse proxy' : 'Signed in';
	const parts = [
		name && h('span', { title: `${how} as ${name} (${user.grants.map(describe).join('; ')})` }, name),
		user.authentication === 'cookie' && button('Sign out', 'signOut'),
	];
	morph(document.getElementById('account'), h('div', { id: 'account' }, parts));
}

export function signIn() {
	document.getElementById('account').replaceChildren();
	document.getElementById('main').replaceChildren();
	const fields = [
		h('p', 'Enter the HTTP token of this server, or a named token from belfry token create.'),
		field('Token', 'token', { type: 'password', required: true, autocomplete: 'current-password' }),
	];
	ask('Sign in', fields, 'Sign in', async values => {
		await api('PUT', 'session', values);
		location.reload();
	}, null, '');
}

// signInFromLink uses the token in the link that a server has logged, and removes it from the
// address. It reports whether there was a token. If the token is outdated, the page asks for another.
export async function signInFromLink() {
	const token = location.hash.match(/^#token=(.+)/)?.[1];
	if (!token) return false;
	history.replaceState(null, '', '#/');
	await api('PUT', 'session', { token }).catch(() => {});
	return true;
}

export async function signOut() {
	await api('DELETE', 'session');
	forgetSessionKey();
	location.reload();
}
