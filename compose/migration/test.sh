#!/usr/bin/env bash
# Moves the four-pod workload from Raft to Redis, to etcd and back to Raft while its jobs fire. The
# analyzer must then find every fire time exactly once. The test takes about a minute and a half after
# the build.
#
# Environment:
#   COMPOSE   the Compose command; default: `docker compose` if available, otherwise `docker-compose`
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
. internal/progress.sh

readonly project=belfry-test-migration-$$
readonly raft=raft://:a-secret-for-the-migration-test-alone@raft-1:7000,raft-2:7000,raft-3:7000,raft-4:7000
readonly redis=redis://redis:6379 etcd=etcd://etcd:2379
readonly expected=60 # five jobs fire every five seconds for a minute
export BELFRY_IMAGE=belfry:test

say() { printf 'migration: %s\n' "$*"; }
die() { say "$*" >&2; exit 1; }

if [[ -n ${COMPOSE:-} ]]; then
	read -ra command <<<"$COMPOSE"
elif docker compose version >/dev/null 2>&1; then
	command=(docker compose)
else
	command=(docker-compose)
fi

compose() { timeout --kill-after=10 180 "${command[@]}" -p "$project" -f compose/migration/compose.yml "$@" </dev/null; }
belfry() { compose exec -T raft-2 belfry "$@"; }

clean() {
	local status=$?
	trap - EXIT
	((status == 0)) || compose logs --no-color --tail=15 >&2 || true
	compose down -v -t 1 >/dev/null 2>&1 || status=1
	exit "$status"
}
trap clean EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# await_pods URL waits until the backend has four pods.
await_pods() {
	local _
	for _ in {1..60}; do
		[[ $(belfry pods --backend "$1" -o json 2>/dev/null | grep -c '"session"') == 4 ]] && return
		sleep 1
	done
	die "$1 does not have four pods"
}

# move FROM TO migrates the jobs, and checks that FROM rejects new jobs.
move() {
	local refusal
	belfry migrate --from "$1" --to "$2" --yes
	! refusal=$(belfry job add late --every 1h --handler log --backend "$1" 2>&1) || die "the old backend accepted a job"
	[[ $refusal == *"the jobs have moved"* ]] || die "the old backend answered: $refusal"
}

compose/images.sh redis etcd raft
progress "migration: build" "${command[@]}" -p "$project" -f compose/raft.yml build scheduler-leader || die "build failed"
compose up -d --scale redis-pod=4 --scale etcd-pod=4 redis etcd redis-pod etcd-pod
compose up -d raft-2 raft-3 raft-4 raft-1
for url in "$raft" "$redis" "$etcd"; do await_pods "$url"; done
sleep 4 # the first fire time is on Raft

move "$raft" "$redis"
move "$redis" "$etcd"
compose stop redis-pod &
move "$etcd" "$raft"
wait $!
compose stop etcd-pod

leader=$(compose ps -a -q raft-1)
[[ $(timeout 120 docker wait "$leader") == 0 ]] || die "raft-1 did not exit with code 0"
report=$(belfry analyze /evidence) || die "the analyzer failed: $report"
printf '%s\n' "$report"
for text in "Total executions: $expected" 'PASS: No duplicate executions detected' 'redis-pod: ' 'etcd-pod: '; do
	[[ $report == *"$text"* ]] || die "the report does not contain: $text"
done
job=$(belfry job get job-0 -o json)
[[ $job == *'"succeeded": 12'* ]] || die "Raft does not have the counts from all three backends: $job"
say "the migration test passed"
