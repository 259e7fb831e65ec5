#!/usr/bin/env bash
# Builds belfry:test, the image of the container tests, and gets the store images that they need.
#
#   compose/build.sh redis etcd raft
#
# Environment:
#   COMPOSE              the Compose command; default: `docker compose` if available, otherwise `docker-compose`
#   BELFRY_BUILD_FLAGS   flags for `compose build`, such as --no-cache
#   BELFRY_BINARY        a Linux binary to put into the image, instead of compiling belfry in a container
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

# from_source builds the image as Compose does for users. Every compose file builds the same image.
# The timeout only detects a hang.
from_source() {
	# shellcheck disable=SC2086 # split the flags into separate arguments
	progress "build: $BELFRY_IMAGE${BELFRY_BUILD_FLAGS:+ $BELFRY_BUILD_FLAGS}" \
		timeout --kill-after=10 1200 "${command[@]}" -f "compose/$1.yml" build ${BELFRY_BUILD_FLAGS:-} scheduler-leader ||
		die "compose build: exit $?; see the output above"
}

# from_binary runs only the Dockerfile's last stage, on the two files that the four-pod test needs.
from_binary() {
	context=$(mktemp -d)
	trap 'rm -rf "$context"' EXIT
	install -D "$BELFRY_BINARY" "$context/image/usr/local/bin/belfry"
	install -D -m 0644 compose/jobs.yaml "$context/image/etc/belfry/jobs.yaml"
	sed -n 's/^COPY --from=build /COPY /; /^FROM debian/,$p' Dockerfile >"$context/Dockerfile"
	progress "build: $BELFRY_IMAGE from $BELFRY_BINARY" docker build -t "$BELFRY_IMAGE" "$context" ||
		die "docker build: exit $?; see the output above"
}

(($# > 0)) || die "usage: compose/build.sh BACKEND..."
compose/images.sh "$@"
if [[ -n ${BELFRY_BINARY:-} ]]; then from_binary; else from_source "$1"; fi
