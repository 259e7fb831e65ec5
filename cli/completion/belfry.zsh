#compdef belfry
# Zsh completion for belfry. To enable it, add this to ~/.zshrc after compinit:  source <(belfry completion zsh)

_belfry() {
	local line word
	local -a found typed=("${(@Q)words[2,CURRENT]}") # without their quoting
	[[ -z ${compstate[quote]-} ]] || typed[-1]=$PREFIX # the last word has an open quote
	for line in "${(@f)$("${words[1]}" __complete "${typed[@]}" 2>/dev/null)}"; do
		[[ -n $line ]] || continue
		word=${line%%$'\t'*}
		word=${word//:/\\:} # escape colons, which _describe treats as the start of the description
		found+=("$word:${line#*$'\t'}")
	done
	if (( ${#found} )); then
		_describe belfry found
	else
		_files
	fi
}

if [[ ${funcstack[1]} == _belfry ]]; then # the script was autoloaded from a file named _belfry on fpath
	_belfry "$@"
else
	compdef _belfry belfry
fi
