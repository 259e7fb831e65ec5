#!/usr/bin/env bash
# Moves the four-pod workload from Raft to Redis, to etcd and back to Raft while its jobs fire. The
# analyzer must then find every fire time exactly once. The jobs fire until the test has ended, so the
# steps may take any time. The test takes about a minute after the build.
#
# Environment:
#   COMPOSE   the Compose command; default: `docker compose` if available, otherwise `docker-compose`
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
. compose/common.sh

readonly project=belfry-test-migration-$$
readonly raft=raft://:a-secret-for-the-migration-test-alone@raft-1:7000,raft-2:7000,raft-3:7000,raft-4:7000
readonly redis=redis://redis:6379 etcd=etcd://etcd:2379
readonly jobs=5

say() { printf 'migration: %s\n' "$*"; }
die() { say "$*" >&2; exit 1; }

compose() { timeout --kill-after=10 "$limit" "${command[@]}" -p "$project" -f compose/migration/compose.yml "$@" </dev/null; }

# inside runs a command in a Raft pod's container. It avoids Compose, which is slow to start.
inside() { timeout "$limit" docker exec "$client" "$@"; }
belfry() { inside belfry "$@"; }

scratch=$(mktemp -d)

clean() {
	local status=$?
	trap - EXIT
	((status == 0)) || compose logs --no-color --tail=15 >&2 || true
	compose down -v -t 1 >/dev/null 2>&1 || status=1
	rm -rf "$scratch"
	exit "$status"
}
trap clean EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# has_four_pods URL succeeds if the backend has four pods.
has_four_pods() { [[ $(belfry pods --backend "$1" -o json | grep -c '"session"') == 4 ]]; }

# executions PREFIX prints the number of logged executions of the pods whose names start with PREFIX.
executions() { inside sh -c 'cat /evidence/*.jsonl' | awk -v text="\"pod\":\"$1" 'index($0, text) { n++ } END { print n + 0 }'; }

# has_executed PREFIX COUNT succeeds if those pods have logged at least COUNT executions.
has_executed() { (($(executions "$1") >= $2)); }

# analyze succeeds if every fire time so far has run exactly once. It fails for as long as a run is
# late. Repeating it hides no violation, because the execution logs keep every duplicate and gap.
# An idle pod is no failure here, because each fleet has the jobs only briefly.
analyze() {
	local report
	report=$(belfry analyze /evidence)
	printf '%s\n' "$report" | tee "$scratch/report"
	[[ $report == *'PASS: No duplicate executions detected'* && $report == *'PASS: No trigger missing'* ]] &&
		[[ $report != *'were not executed'* && ${report/FAIL: Pods that took no part/} != *FAIL* ]]
}

# counts_match succeeds if the counter of job-0 equals its executions on all three backends.
counts_match() {
	local logged
	logged=$(inside sh -c 'cat /evidence/*.jsonl' | grep -cF '"job":"job-0"') || return
	echo "job-0 has $logged logged executions"
	prints "\"succeeded\": $logged\b" belfry job get job-0 -o json
}

# move FROM TO migrates the jobs, and checks that FROM rejects new jobs.
move() {
	local refusal
	belfry migrate --from "$1" --to "$2" --yes
	! refusal=$(belfry job add late --every 1h --handler log --backend "$1" 2>&1) || die "the old backend accepted a job"
	[[ $refusal == *"the jobs have moved"* ]] || die "the old backend answered: $refusal"
}

compose/build.sh redis etcd raft
compose up -d --scale redis-pod=4 --scale etcd-pod=4 redis etcd redis-pod etcd-pod
compose up -d raft-2 raft-3 raft-4 raft-1
client=$(compose ps -q raft-2)
for url in "$raft" "$redis" "$etcd"; do await "$url has four pods" has_four_pods "$url"; done

await "the jobs have run on Raft" has_executed raft- "$jobs"
move "$raft" "$redis"
await "the jobs have run on Redis" has_executed redis-pod "$jobs"
move "$redis" "$etcd"
await "the jobs have run on etcd" has_executed etcd-pod "$jobs"
before=$(executions raft-)
compose stop -t "$limit" redis-pod &
move "$etcd" "$raft"
wait $!
compose stop -t "$limit" etcd-pod
# After two more fire times, the analyzer requires all runs that were due during the last move.
await "the jobs have run on Raft again" has_executed raft- $((before + 2 * jobs))

await "every fire time has run exactly once" analyze
cat "$scratch/report"
belfry job pause job-0
await "Raft has the counts from all three backends" counts_match
leader=$(compose ps -q raft-1)
compose stop -t "$limit" raft-1
[[ $(docker wait "$leader") == 0 ]] || die "raft-1 did not exit with code 0"
say "the migration test passed"
