# Fish completion for belfry. To enable it, run:  belfry completion fish | source

function __belfry_complete
	# Remove the quoting from the last word, which may have an open quote.
	set -l word (commandline -ct)
	set -l plain (string unescape -- "$word" "$word'" "$word"'"')
	set -l words (commandline -opc) "$plain[1]"
	set -l program $words[1]
	set -e words[1]
	$program __complete $words 2>/dev/null
end

complete -c belfry -a '(__belfry_complete)'
