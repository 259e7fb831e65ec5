// The built-in handlers of the belfry program. Each has one form field, and functions that read
// that field from the payload and write it back. If the field cannot represent the payload, read
// returns undefined and the payload is left unchanged.
export const does = {
	exec: {
		verb: 'run a program', key: 'argv', needed: true, field: ['command', 'Command', 'area', 'A command line, such as pg_dump -f /backup/db app'], more: '{"argv": ["ls", "-l"], "dir": "/srv", "env": {"LANG": "C"}}',
		read: p => !p.argv ? '' : !Array.isArray(p.argv) ? undefined : !p.shell ? p.argv.map(quoted).join(' ') : p.argv.length === 1 ? p.argv[0] : undefined,
		write(text) { const argv = words(text); return argv ? { argv, shell: undefined } : { argv: [text], shell: true }; },
	},
	http: {
		verb: 'call a URL', key: 'url', needed: true, field: ['url', 'URL', 'text', 'For example, https://example.com/hook'], more: '{"url": "https://example.com/hook", "method": "POST", "body": {"a": 1}}',
		read: p => p.url || '', write: text => ({ url: text.trim() }),
	},
	log: {
		verb: 'write to the log', key: 'message', field: ['message', 'Message', 'text', ''], more: '{"message": "still here", "level": "WARN"}',
		read: p => p.message || '', write: text => ({ message: text }),
	},
};

const quoted = arg => /^[\w@%+=:,./-]+$/.test(arg) ? arg : `'${String(arg).replaceAll("'", `'"'"'`)}'`;

// words splits a command into arguments like a shell. It returns null if running the command
// requires a real shell.
function words(text) {
	let rest = text.trim();
	const list = [];
	if (!rest || /\n|^\w+=|^(cd|exit|exec|eval|export|set|source|\.|:|umask|ulimit|trap)(\s|$)/.test(rest)) return null;
	while (rest) {
		const word = rest.match(/^\$\{params\.\w+\}(?=\s|$)|^"\$\{params\.\w+\}"(?=\s|$)|^(?:'[^']*'|"[^"\\$`]*"|[^\s'"\\$`|&;<>()*?[\]{}~#!])+(?=\s|$)/)?.[0];
		if (!word) return null;
		list.push(word.replace(/'([^']*)'|"([^"]*)"/g, (_, a, b) => a ?? b));
		rest = rest.slice(word.length).trimStart();
	}
	return list;
}
