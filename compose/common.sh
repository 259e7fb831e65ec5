# shellcheck shell=bash
# Helpers for the container tests. The caller defines die and sets scratch to a temporary directory.

# The tests use their own image tag, so that they do not replace a user's belfry:dev.
export BELFRY_IMAGE=belfry:test

# limit is how many seconds a step may take. It only turns a hang into a failure, so it is long
# enough for a busy machine.
readonly limit=240

# command is the Compose command.
# shellcheck disable=SC2034 # the caller uses it
if [[ -n ${COMPOSE:-} ]]; then
	read -ra command <<<"$COMPOSE"
elif docker compose version >/dev/null 2>&1; then
	command=(docker compose)
else
	command=(docker-compose)
fi

# await DESCRIPTION COMMAND... repeats a command until it succeeds. The description completes the
# phrase "waiting until ...". A timeout shows the output of the last attempt.
# shellcheck disable=SC2154 # the caller sets scratch
await() {
	local description=$1 begin=$SECONDS
	shift
	until "$@" >"$scratch/attempt" 2>&1; do
		((SECONDS - begin < limit)) || {
			cat "$scratch/attempt" >&2
			die "timed out after $limit s waiting until $description"
		}
		sleep 1
	done
}

# prints PATTERN COMMAND... runs a command, and succeeds if the command succeeds and its output
# matches the extended regular expression.
prints() {
	local pattern=$1 output status=0
	shift
	output=$("$@") || status=$?
	printf '%s\n' "$output"
	((status == 0)) && grep -qE -- "$pattern" <<<"$output"
}
