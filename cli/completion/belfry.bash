# Bash completion for belfry. To enable it, add this to ~/.bashrc:  source <(belfry completion bash)

_belfry() {
	local line=${COMP_LINE:0:COMP_POINT} words=() word="" head="" quote="" c i found
	# Split the line into words and remove their quoting. Readline replaces only the text after an
	# open quote or the last word-break character, so head holds the part of the word before that.
	for ((i = 0; i < ${#line}; i++)); do
		c=${line:i:1}
		if [[ $c == \\ && $quote != \' ]]; then
			i=$((i + 1))
			word+=${line:i:1}
		elif [[ -n $quote ]]; then
			if [[ $c == "$quote" ]]; then quote=""; else word+=$c; fi
		elif [[ $c == [\'\"] ]]; then
			quote=$c
			local opened=$word
		elif [[ $c == [[:space:]] ]]; then
			[[ -z $word ]] || words+=("$word")
			word="" head=""
		else
			word+=$c
			[[ $c != [:=@] || $COMP_WORDBREAKS != *$c* ]] || head=$word
		fi
	done
	words+=("$word")
	[[ -z $quote ]] || head=$opened
	COMPREPLY=()
	while IFS=$'\t' read -r found _; do
		found=${found#"$head"}
		case $quote in
		\') c="'\\''" found=${found//\'/"$c"} ;;
		\") c='\$' found=${found//\$/"$c"} c='"\!"' found=${found//\!/"$c"} ;;
		*) [[ -z $found ]] || printf -v found %q "$found" ;;
		esac
		COMPREPLY+=("$found")
	done < <("${words[0]}" __complete "${words[@]:1}" 2>/dev/null)
}

complete -o default -F _belfry belfry
