#!/usr/bin/env bash
# Installs the missing packages that belfry's tests need, then runs a command if one is given:
#
#   ./setup.sh                  the packages that `make test` needs
#   ./setup.sh make test        the same, then the tests
#   ./setup.sh --race           also a C compiler, for the race detector
#   ./setup.sh --ci             also the packages that .ci/run needs
#   ./setup.sh --release        also the packages that `make test-release` needs
#   ./setup.sh --only redis-server    only these packages, separated by commas
#
# The script does not install Go, because distributions ship old versions. It installs packages only
# as root on Debian and its derivatives. Elsewhere it lists them.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$root/internal/progress.sh"

# Each entry is PROBE:DEBIAN_PACKAGE. A probe is a command or a file path; | separates alternatives.
readonly for_test=(make:make redis-server:redis-server /etc/ssl/certs/ca-certificates.crt:ca-certificates)
readonly for_race=(gcc:gcc '/usr/include/stdio.h|/usr/include/*/stdio.h|/Library/Developer:libc6-dev')
readonly for_ci=(
	git:git tar:tar shellcheck:shellcheck systemd-analyze:systemd
	unshare:util-linux mount:mount mkfs.ext4:e2fsprogs
	zsh:zsh fish:fish 'chromium-headless-shell|chromium|chromium-browser|google-chrome:chromium-headless-shell'
	curl:curl debootstrap:debootstrap redis-cli:redis-tools docker:docker.io
	'docker-compose|/usr/libexec/docker/cli-plugins/docker-compose|/usr/lib/docker/cli-plugins/docker-compose:docker-compose'
)
readonly for_release=(
	ip:iproute2 nft:nftables promtool:prometheus nginx:nginx
	'postgres|/usr/lib/postgresql/*/bin/postgres:postgresql'
)

say() { printf 'setup: %s\n' "$*" >&2; }
die() { say "$*"; exit 1; }

# missing prints the packages of the given entries that are not installed.
missing() {
	local item probe probes found
	for item in "$@"; do
		found=""
		IFS='|' read -ra probes <<<"${item%:*}"
		for probe in "${probes[@]}"; do
			case $probe in
			/*) ! compgen -G "$probe" >/dev/null || found=yes ;;
			*) ! command -v "$probe" >/dev/null || found=yes ;;
			esac
		done
		[[ -n $found ]] || printf '%s\n' "${item##*:}"
	done
}

# apt runs apt-get and waits for its locks, which another apt may hold on a machine that has just
# booted. apt-get waits by itself for every lock except that of the package lists.
apt() {
	local log status begin=$SECONDS
	log=$(mktemp)
	while :; do
		status=0
		DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=600 -yq "$@" 2>&1 | tee "$log" || status=$?
		if ((status == 0 || SECONDS - begin > 600)) || ! grep -q 'Could not get lock' "$log"; then break; fi
		echo "waiting for another apt to end"
		sleep 2
	done
	rm -f "$log"
	return "$status"
}

# install installs packages. It keeps their services from starting, because tests start their own servers.
install() {
	if ((EUID != 0)); then
		die "missing: $*; install them, on Debian: sudo apt-get install $*"
	fi
	command -v apt-get >/dev/null || die "missing: $*; install them (these are Debian package names)"
	local policy=/usr/sbin/policy-rc.d ours=""
	if [[ ! -e $policy ]]; then
		ours=yes
		trap 'rm -f /usr/sbin/policy-rc.d' EXIT
		printf '#!/bin/sh\nexit 101\n' >"$policy"
		chmod +x "$policy"
	fi
	progress "setup: looking for packages" apt update || die "apt-get update: see above"
	progress "setup: installing $*" apt install --no-install-recommends "$@" || die "apt-get install $*: see above"
	[[ -z $ours ]] || rm -f "$policy" # exec would skip the EXIT trap
}

# check_go requires a Go that can build this module. Go 1.21 and later download the version in go.mod.
check_go() {
	local wanted
	wanted=$(sed -n 's/^go //p' "$root/go.mod")
	command -v go >/dev/null || die "Go is missing; get $wanted or later from https://go.dev/dl/, or on Linux, as root:
  curl -fL https://go.dev/dl/go$wanted.linux-$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/').tar.gz | tar -C /usr/local -xz
  export PATH=\$PATH:/usr/local/go/bin"
	go -C "$root" list -m >/dev/null 2>&1 || die "$(go version) cannot build belfry; install Go $wanted or later from https://go.dev/dl/"
}

main() {
	local lists=("${for_test[@]}") packages item option=""
	if [[ ${1:-} == --* ]]; then
		option=$1
		shift
	fi
	case $option in
	"") ;;
	--race) lists+=("${for_race[@]}") ;;
	--ci) lists+=("${for_race[@]}" "${for_ci[@]}") ;;
	--release) lists+=("${for_race[@]}" "${for_ci[@]}" "${for_release[@]}") ;;
	--only)
		(($# > 0)) || die "--only needs a list of packages, such as --only redis-server"
		lists=()
		for item in "${for_test[@]}" "${for_race[@]}" "${for_ci[@]}" "${for_release[@]}"; do
			[[ ,$1, != *,"${item##*:}",* ]] || lists+=("$item")
		done
		((${#lists[@]} > 0)) || die "--only $1: there are no such packages in this script's lists"
		shift
		;;
	*) die "unknown option $option; use --race, --ci, --release or --only" ;;
	esac
	[[ $option == --only ]] || check_go
	mapfile -t packages < <(missing "${lists[@]}")
	((${#packages[@]} == 0)) || install "${packages[@]}"
	if (($# > 0)); then exec "$@"; fi
}

main "$@"
