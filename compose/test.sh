#!/usr/bin/env bash
# Runs the four-pod test for one backend in containers and checks the results.
#
#   compose/test.sh redis     or etcd, or raft
#
# build.sh lists the environment variables.
#
# The test uses its own Compose project, image tag and volumes, and removes everything except the
# image afterwards. It waits for conditions instead of fixed times, so it tolerates a busy machine,
# and every step that could hang has a timeout. The test takes about two minutes after the build.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. compose/common.sh

readonly backend=${1:?usage: compose/test.sh BACKEND}
readonly file=compose/$backend.yml
readonly project=belfry-test-$backend-$$

# Expect about 30 executions. The analyzer checks each fire time, so this range only proves that the
# run had its full length.
readonly least=25 most=35

say() { printf '%s: %s\n' "$backend" "$*"; }
die() { say "$*" >&2; exit 1; }

# compose_within SECONDS ARGS... runs Compose on this test's project.
compose_within() {
	local seconds=$1
	shift
	timeout --kill-after=10 "$seconds" "${command[@]}" -p "$project" -f "$file" "$@" </dev/null
}

compose() { compose_within "$limit" "$@"; }

follower=""
scratch=$(mktemp -d)

clean() {
	local status=$?
	trap - EXIT
	[[ -z $follower ]] || kill "$follower" 2>/dev/null || true
	if ((status != 0)); then
		say "last log lines of each service:" >&2
		compose logs --no-color --tail=25 >&2 || true
	fi
	compose --profile analyze down -v --remove-orphans >"$scratch/down" 2>&1 || {
		cat "$scratch/down" >&2
		say "could not remove the Compose project $project" >&2
		status=1
	}
	rm -rf "$scratch"
	exit "$status"
}
trap clean EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# step TITLE COMMAND... runs a command and shows its output only if it fails.
step() {
	local title=$1 begin=$SECONDS
	shift
	"$@" >"$scratch/step" 2>&1 || {
		local status=$?
		cat "$scratch/step" >&2
		die "$title: exit $status"
	}
	say "$title ($((SECONDS - begin)) s)"
}

# pods prints the container IDs of all pods, running or not.
pods() {
	docker ps -a --filter "label=com.docker.compose.project=$project" --format '{{ .Label "com.docker.compose.service" }} {{ .ID }}' |
		awk '/^scheduler-/ { print $2 }'
}

# await_pods COUNT waits for COUNT pods to exit and requires exit code 0 from each.
await_pods() {
	local ids codes
	mapfile -t ids < <(pods)
	[[ ${#ids[@]} == "$1" ]] || die "${#ids[@]} pods were started, want $1"
	codes=$(timeout "$limit" docker wait "${ids[@]}") || die "pods are still running after $limit s"
	[[ $(sort -u <<<"$codes") == 0 ]] || die "pod exit codes: $(xargs <<<"$codes"), want all 0"
	say "all $1 pods exited with code 0"
}

# wants TEXT... requires $scratch/report to contain every TEXT.
wants() {
	local text
	for text in "$@"; do
		grep -qF -- "$text" "$scratch/report" || die "the report does not contain: $text"
	done
}

# total prints the total number of executions in the report.
total() { sed -nE 's/.*Total executions: ([0-9]+).*/\1/p' "$scratch/report"; }

# analyze TITLE ARGS... runs the analyzer through Compose, prints its report and requires it to
# pass.
analyze() {
	local title=$1
	shift
	say "$title"
	compose "$@" >"$scratch/report" 2>"$scratch/errors" || {
		local status=$?
		cat "$scratch/report" "$scratch/errors" >&2
		die "$title: exit $status"
	}
	cat "$scratch/report"
	wants 'DISTRIBUTED TEST RESULTS' 'No duplicates found' 'PASS: Total executions' 'PASS: No duplicate executions detected'
	! grep -qF FAIL "$scratch/report" || die "$title: the report contains a failure"
	[[ $(total) -ge 1 ]] || die "$title: the report counts no executions"
}

# complete checks that the report covers a full-length run of every job, spread over the pods. A hash
# assigns the runs, and with 30 runs it leaves one pod without any in about 1 of 1,400 tests. Two idle
# pods are too unlikely to happen by chance, and check_sharing requires all four pods to take a turn.
complete() {
	local n busy job
	n=$(total)
	((n >= least && n <= most)) || die "$n executions, want $least to $most"
	for job in 0 1 2 3 4; do wants "✓ job-$job: "; done
	busy=$({ grep -oE 'scheduler-(leader|1|2|3): [1-9][0-9]* times' "$scratch/report" || true; } | cut -d: -f1 | sort -u | wc -l)
	((busy >= 3)) || die "only $busy of the four pods ran jobs"
}

# no_duplicates MIN checks the execution logs independently of the analyzer. They must contain at
# least MIN executions and no duplicate trigger across all test runs.
no_duplicates() {
	local triggers twice
	compose run --rm --entrypoint sh analyzer -c 'cat /evidence/*.jsonl' >"$scratch/evidence" 2>"$scratch/errors" || {
		cat "$scratch/errors" >&2
		die "cannot read the execution logs"
	}
	triggers=$(grep -oE '"job":"[^"]+","fire":"[^"]+"' "$scratch/evidence") || die "the execution logs are empty"
	(($(wc -l <<<"$triggers") >= $1)) || die "the execution logs contain $(wc -l <<<"$triggers") executions, want $1 or more"
	twice=$(sort <<<"$triggers" | uniq -d)
	[[ -z $twice ]] || die "triggers that ran twice: $twice"
	say "$(wc -l <<<"$triggers") executions logged, no duplicates"
}

# get prints the response to a GET request to the leader's published HTTP port.
get() { curl -fsS --max-time "$limit" -H "Authorization: Bearer $token" "http://$address/$1"; }

# names_four_pods FIELD COMMAND... succeeds if a JSON field in the command's output has exactly four
# distinct pod names.
names_four_pods() {
	local field=$1 output
	shift
	output=$("$@") || return
	printf '%s\n' "$output"
	[[ $(grep -oE "\"$field\": ?\"scheduler-[^\"]+\"" <<<"$output" | sort -u | wc -l) == 4 ]]
}

# check_http checks through the API that the store is reachable, every job has succeeded and all
# pods are listed.
check_http() {
	local address job token=""
	address=$(compose port scheduler-leader 8080) || die "port scheduler-leader 8080: exit $?"
	await "the leader is ready" get readyz
	if get api/v1/jobs >/dev/null 2>&1; then die "the API responds without a token"; fi
	await "the store is reachable" belfry pods
	token=$(belfry token create test --role viewer) || die "token create: exit $?"
	await "the API lists five jobs" prints '"total":5\b' get api/v1/jobs
	await "the API lists four pods" names_four_pods name get api/v1/pods
	for job in 0 1 2 3 4; do
		await "job-$job has succeeded" prints '"kind":"succeeded"' get "api/v1/jobs/job-$job/runs?kind=succeeded&limit=1"
	done
	say "HTTP API: ready, five successful jobs, four pods"
}

# belfry runs a belfry command in a pod's container. It avoids Compose, which is slow to start.
belfry() { timeout "$limit" docker exec "$client" belfry "$@"; }

# check_rules adds an every-pod job and a downstream job, and checks that both run.
check_rules() {
	step "add a downstream job" belfry job add verify --schedule manual --handler log
	step "add an every-pod job" belfry job add rotate --every 1s --every-pod all --handler log --on-success verify
	await "the every-pod job has run on four pods" names_four_pods pod belfry runs rotate -o json
	await "the downstream job has run" prints 'after rotate@' belfry runs verify -o json
	step "delete the every-pod job" belfry job delete rotate
	step "delete the downstream job" belfry job delete verify
	say "the every-pod job ran on all four pods and triggered its downstream job"
}

# check_sharing adds an ordinary job and waits until each pod has claimed one of its runs.
check_sharing() {
	step "add a job for the pods to share" belfry job add shared --every 1s --handler log
	await "the shared job has run on four pods" names_four_pods pod belfry runs shared --limit 100 -o json
	step "delete the shared job" belfry job delete shared
	say "all four pods took turns to run one job"
}

# passes_so_far succeeds if the analyzer passes while the pods run. It fails for as long as a run is
# late. Repeating it hides no violation, because the execution logs keep every duplicate and gap.
passes_so_far() { prints 'PASS: No duplicate executions detected' compose run --rm analyzer; }

# has_ended succeeds once the last fire time has passed and no run is outstanding.
has_ended() {
	local report
	report=$(belfry analyze /evidence)
	printf '%s\n' "$report"
	[[ $report == *'PASS: No trigger missing'* && $report != *'Still running'* ]]
}

# image_user looks up the image's user id, as pg_dump and ssh do.
image_user() {
	docker run --rm --network none --entrypoint sh "$BELFRY_IMAGE" -exc \
		'id -un; id -gn; getent passwd "$(id -u)" | grep -F ":$HOME:"'
}

# first_run starts four pods and checks them during and after the run. The pods stay until the test
# stops them, so the checks may take any time.
first_run() {
	local -x BELFRY_POD_FLAGS="--wait ${limit}s --settle 1h"
	local services client store=() ids
	services=$(compose config --services) || die "config --services: exit $?"
	if grep -qx "$backend" <<<"$services"; then store=("$backend"); fi
	# The jobs fire as soon as the leader starts, and a pod that starts late might get none of them.
	step "up without the leader" compose up -d --no-deps "${store[@]}" scheduler-1 scheduler-2 scheduler-3
	step "up" compose up -d
	compose_within 1200 logs --no-color -f scheduler-leader >"$scratch/follow" 2>&1 &
	follower=$!
	client=$(compose ps -q scheduler-1) || die "ps -q scheduler-1: exit $?"
	check_http
	check_rules
	check_sharing
	await "the analyzer passes during the run" passes_so_far
	say "the analyzer passes during the run"
	if ((${#store[@]} > 0)); then
		step "ps $backend" compose ps "$backend"
		grep -q "$backend" "$scratch/step" || die "ps does not show $backend"
	fi
	await "every fire time has run" has_ended
	mapfile -t ids < <(pods)
	step "send SIGTERM to the pods" docker kill --signal=TERM "${ids[@]}"
	await_pods 4
	wait "$follower" || die "logs -f scheduler-leader: exit $?"
	follower=""
	grep -q scheduler-leader "$scratch/follow" || die "logs -f scheduler-leader shows nothing"
	step "logs" compose logs
	step "logs scheduler-1" compose logs scheduler-1
	grep -q scheduler-1 "$scratch/step" || die "logs scheduler-1 shows nothing"
	analyze "report after the run" run --rm analyzer
	complete
	analyze "report from the analyze profile" --profile analyze up --no-color analyzer
	complete
	no_duplicates "$least"
}

# second_run scales scheduler-1 to five replicas and reuses the volumes of the first run. These
# pods exit by themselves, after a grace period that leaves time for late runs.
second_run() {
	local -x BELFRY_POD_FLAGS="--wait ${limit}s --settle 10s"
	local build=--build
	[[ -z ${BELFRY_BINARY:-} ]] || build=--no-build
	step "up with five replicas of scheduler-1" compose up "$build" -d --scale scheduler-1=5
	await_pods 8
	analyze "report for eight pods" run --rm analyzer
	local n
	n=$(total)
	((n >= least && n <= most)) || die "$n executions, want $least to $most"
	no_duplicates $((2 * least))
}

# nothing_left checks that no container, network or volume of the project remains.
nothing_left() {
	local left
	left=$({
		docker container ls -aq --filter "label=com.docker.compose.project=$project"
		docker network ls -q --filter "label=com.docker.compose.project=$project"
		docker volume ls -q --filter "label=com.docker.compose.project=$project"
	})
	[[ -z $left ]] || die "down -v left behind: $left"
}

main() {
	[[ -f $file ]] || die "$file does not exist"
	say "using $("${command[@]}" version 2>/dev/null | head -n 1)"
	compose/build.sh "$backend"
	step "the image's user has a name and a home directory" image_user
	first_run
	step "down" compose --profile analyze down
	second_run
	step "down -v" compose --profile analyze down -v
	nothing_left
	say "the four-pod test passed"
}

main
