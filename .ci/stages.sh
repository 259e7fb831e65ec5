# shellcheck shell=bash
# The functions that .ci/run and .ci/release share. Both scripts stop at the first stage that fails,
# after any parallel stages have ended. No stage is retried.

current="start"
ended() { (($1 == 0)) || printf '\nci: stage %s: exit %d\n' "$current" "$1" >&2; }
trap 'ended $?' EXIT

die() { printf 'ci: %s\n' "$*" >&2; exit 1; }

# stage NAME COMMAND... runs one stage and prints how long it took. The CPU time leaves out containers.
# The command must not be part of a condition, because that would turn off `set -e` inside it.
stage() {
	local TIMEFORMAT="ci: $1 took %0R s, with %0U s of user and %0S s of system CPU time"
	current=$1
	shift
	printf '\nci: %s\n' "$current"
	time "$@"
}

# in_parallel LANE... runs the named functions at the same time, and prints the output of each in one piece.
in_parallel() {
	local lane logs pids=() failed=0
	logs=$(mktemp -d)
	set -m # each lane is a process group, so that it can be killed as a whole
	trap 'kill -- "${pids[@]/#/-}"; wait; exit 130' INT TERM
	for lane in "$@"; do
		(
			set +m
			trap 'ended $?' EXIT
			"$lane"
		) >"$logs/$lane" 2>&1 &
		pids+=($!)
	done
	for lane in "$@"; do
		wait "${pids[0]}" || failed=$?
		pids=("${pids[@]:1}")
		cat "$logs/$lane"
	done
	trap - INT TERM
	set +m
	rm -r "$logs"
	return "$failed"
}

# engine starts the Docker Engine if it is not running, and waits for it.
engine() {
	local _
	if ! docker version >/dev/null 2>&1; then
		service docker start >/dev/null 2>&1 || setsid dockerd >/tmp/belfry-dockerd.log 2>&1 &
		for _ in {1..60}; do
			docker version >/dev/null 2>&1 && break
			sleep 1
		done
	fi
	docker version --format 'Docker Engine {{ .Server.Version }}' || die "no Docker Engine, and none could be started"
}

# target NAME ARGS... runs a target of the Makefile as a stage.
target() { stage "$1" make --no-print-directory "$@"; }

# passed prints the total time.
passed() { printf '\nci: all stages passed in %d min %d s\n' $((SECONDS / 60)) $((SECONDS % 60)); }
