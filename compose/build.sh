#!/usr/bin/env bash
# Builds belfry:test, the image of the container tests, and gets the store images that they need.
#
#   compose/build.sh redis etcd raft
#
# Environment:
#   COMPOSE              the Compose command; default: `docker compose` if available, otherwise `docker-compose`
#   BELFRY_BUILD_FLAGS   flags for `compose build`, such as --no-cache
#
# The four-pod and migration tests call this script, and Docker's cache makes a second call quick.
# If the tests will share the machine with other work, call the script beforehand. Linux can give
# all containers together the CPU share of a single thread, which makes the build many times slower
# on a busy machine.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. internal/progress.sh
. compose/common.sh

die() { printf 'build: %s\n' "$*" >&2; exit 1; }

(($# > 0)) || die "usage: compose/build.sh BACKEND..."
compose/images.sh "$@"

# Every compose file builds the same image. The timeout only detects a hang.
# shellcheck disable=SC2086 # split the flags into separate arguments
progress "build: $BELFRY_IMAGE${BELFRY_BUILD_FLAGS:+ $BELFRY_BUILD_FLAGS}" \
	timeout --kill-after=10 1200 "${command[@]}" -f "compose/$1.yml" build ${BELFRY_BUILD_FLAGS:-} scheduler-leader ||
	die "compose build: exit $?; see the output above"
