#!/usr/bin/env bash
# Tests the .deb package in a fresh Debian container: install, start, run a job, remove, purge, and
# upgrade from the previous release. Run it with `make test-packages`. It takes one or two minutes
# after the builds and leaves only two images behind.
#
# systemd cannot run in every container, so the test checks the unit with systemd-analyze and runs
# it with Debian's systemctl replacement for containers. That replacement ignores the sandbox
# settings.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
. internal/progress.sh

readonly base=debian:bookworm-slim name=belfry-packages-$$
readonly unit=/usr/lib/systemd/system/belfry.service
readonly old_version=v0.6.0 old_commit=2c3bd831 new_version=v99.0.0
work=$(mktemp -d)

say() { printf 'packages: %s\n' "$*"; }
die() { printf 'packages: %s\n' "$*" >&2; exit 1; }

clean() {
	local status=$?
	trap - EXIT
	if ((status != 0)); then
		inside "tail -n 20 /var/log/journal/belfry.service.log" >&2 || true
	fi
	docker rm -f "$name" >/dev/null 2>&1 || true
	rm -rf "$work"
	exit "$status"
}
trap clean EXIT

# inside runs a script as root in the container, with a timeout. In the script, `no COMMAND`
# requires COMMAND to fail.
inside() { timeout 180 docker exec "$name" bash -euo pipefail -c "no() { if \"\$@\"; then echo \"unexpectedly succeeded: \$*\"; return 1; fi; }; $1"; }

# step TITLE SCRIPT runs a script in the container and prints its output only if it fails.
step() {
	local begin=$SECONDS
	inside "$2" >"$work/step" 2>&1 || {
		cat "$work/step" >&2
		die "$1: failed; see the output above"
	}
	say "$1 ($((SECONDS - begin)) s)"
}

# eventually TITLE SCRIPT repeats a script until it succeeds.
eventually() {
	local begin=$SECONDS
	until inside "$2" >"$work/step" 2>&1; do
		((SECONDS - begin < 120)) || {
			cat "$work/step" >&2
			die "timed out after two minutes: $1"
		}
		sleep 1
	done
	say "$1 ($((SECONDS - begin)) s)"
}

# debian PACKAGE builds belfry-PACKAGE:test, a Debian image with PACKAGE installed. The build uses
# the host network so that apt can reach its mirror.
debian() {
	printf 'FROM %s\nRUN apt-get update && apt-get install -y --no-install-recommends procps %s\n' $base "$1" >"$work/$1.dockerfile"
	progress "packages: building a Debian image with $1" docker build --network host -t "belfry-$1:test" -f "$work/$1.dockerfile" "$work" || die "$1: failed; see the output above"
}

build() {
	docker image inspect $base >/dev/null 2>&1 || compose/images.sh raft
	debian systemd
	debian systemctl
	git clone --quiet --shared --no-checkout . "$work/source"
	git -C "$work/source" checkout --quiet --detach $old_commit || die "the commit of $old_version is missing; fetch the whole history"
	package "$work/source" $old_version old
	package . $new_version new
}

# package CHECKOUT VERSION NAME builds the packages of a checkout into $work/NAME.
package() {
	progress "packages: building $2" env PLATFORMS=linux/amd64 VERSION="$2" "$1/deploy/release.sh" "$work/$3" || die "$2: failed; see the output above"
}

# start IMAGE starts an idle container and copies both package versions into it.
start() {
	docker run -d --init --network none --name "$name" "$1" sleep infinity >/dev/null
	docker cp "$work/old/belfry-linux-amd64.deb" "$name:/root/old.deb" >/dev/null
	docker cp "$work/new/belfry-linux-amd64.deb" "$name:/root/new.deb" >/dev/null
}

check_unit() {
	start belfry-systemd:test
	# The threshold is the unit's current exposure score in tenths, so the test fails if the sandbox
	# is weakened.
	step "systemd accepts the unit" "dpkg -i /root/new.deb
		systemd-analyze verify --man=no $unit
		systemd-analyze security --no-pager --offline=yes --threshold=30 $unit"
	docker rm -f "$name" >/dev/null
}

# install_service FILE installs a package in a fresh container and starts the service.
install_service() {
	start belfry-systemctl:test
	# The systemctl replacement does not support Type=exec.
	step "installing $1 does not start the service" "mkdir -p /run/systemd/system
		apt-get install -y --no-install-recommends /root/$1
		test \$(stat -c %a /etc/belfry/belfry.env) = 600
		sed 's/^Type=exec/Type=simple/' $unit >/etc/systemd/system/belfry.service
		no systemctl is-active belfry"
	step "start the service" "systemctl enable --now belfry; systemctl is-active belfry"
	eventually "add a job" "belfry job add kept --backend raft --cron '0 3 1 1 *' --tz UTC -- sh -c 'id -un; pwd'"
	step "the job runs as the user belfry" "belfry job run kept --backend raft --follow | tee /tmp/out; grep -qx '  belfry' /tmp/out; grep -qx '  /var/lib/belfry' /tmp/out"
	eventually "the archive has the job's output" "test -d /var/lib/belfry/archive/segments; belfry job logs kept --backend raft --full >/tmp/out; grep -qx belfry /tmp/out"
}

check_access() {
	step "the user belfry has access, and another account has none" "cd /
		runuser -u belfry -- belfry job get kept --backend raft
		no runuser -u nobody -- belfry job get kept --backend raft 2>/tmp/out
		grep 'another account' /tmp/out"
}

check_removal() {
	step "removal keeps the job data" "apt-get remove -y belfry
		no test -e /usr/bin/belfry
		test -d /var/lib/belfry/raft -a -f /etc/belfry/belfry.env"
	eventually "removal stops the pod" "no pgrep -x belfry"
	step "reinstall" "apt-get install -y --no-install-recommends /root/new.deb; systemctl start belfry"
	eventually "the job exists after the reinstall" "belfry job get kept --backend raft"
	step "purge removes everything" "apt-get purge -y belfry
		no pgrep -x belfry
		no test -e /var/lib/belfry
		no test -e /etc/belfry
		no getent passwd belfry"
	docker rm -f "$name" >/dev/null
}

check_upgrade() {
	step "add a frequent job" "belfry job add tick --backend raft --every 1s -- touch ticked"
	eventually "$old_version runs the frequent job" "test -e /var/lib/belfry/ticked"
	step "upgrade keeps modified settings" "echo '# mine' >>/etc/belfry/belfry.env
		apt-get install -y /root/new.deb
		grep -qx '# mine' /etc/belfry/belfry.env"
	eventually "the new version runs" "belfry pods --backend raft | grep $new_version"
	step "upgrade keeps the job's history" "belfry job get kept --backend raft | tee /tmp/out; grep -q '1 succeeded' /tmp/out; rm /var/lib/belfry/ticked"
	eventually "the new version runs the frequent job" "test -e /var/lib/belfry/ticked"
}

main() {
	build
	check_unit

	install_service new.deb
	check_access
	check_removal

	install_service old.deb
	check_upgrade
	check_access
	check_removal
	say "the package test passed"
}

main
