#!/usr/bin/env bash
# Ensures that the images used by the Dockerfile and the compose files exist locally.
#
#   compose/images.sh redis etcd  get the images for the Dockerfile and these backends
#   compose/images.sh raft        get only the images for the Dockerfile
#   compose/images.sh --remove    remove the substitute images and nothing else
#
# Existing images are kept, and missing images are pulled. If a pull fails, the script builds a
# substitute image with the same tag. It takes Debian from apt's mirror, the Go toolchain from the
# host, Redis from Debian's packages, and etcd from its Go module. Substitute images have the label
# io.belfry.standin. Set BELFRY_STANDINS=1 to build them without trying a registry first. With
# BELFRY_BINARY (see build.sh), the Go image is left out.
#
# Building the substitutes requires root on a Debian-based host, except for etcd, which needs only
# Go. It takes about four minutes and 750 MB.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. internal/progress.sh

readonly label=io.belfry.standin
readonly suite=bookworm
readonly pull_seconds=300
work=""

say() { printf 'images: %s\n' "$*" >&2; }
die() { say "$*"; exit 1; }

clean() { [[ -z $work ]] || rm -rf --one-file-system "$work"; }
trap clean EXIT

exists() { docker image inspect "$1" >/dev/null 2>&1; }

# label_of prints the value of an image's substitute label, or nothing for an official image.
label_of() { docker image inspect --format "{{ index .Config.Labels \"$label\" }}" "$1" 2>/dev/null; }

# wanted prints the images that a backend's test needs, base images first.
wanted() {
	local file=compose/$1.yml
	[[ -f $file ]] || die "no compose file for backend $1"
	sed -nE 's/^FROM ([^ ]+)$/\1/p' Dockerfile
	[[ -n ${BELFRY_BINARY:-} ]] || sed -nE 's/^FROM ([^ ]+) AS build$/\1/p' Dockerfile
	# Images with a variable in their name are built locally, not pulled.
	sed -nE 's/^ +image: ([^$ ]+)( .*)?$/\1/p' "$file" | sort -u
}

# need_tools installs the tools needed to build a substitute image.
need_tools() {
	[[ $(id -u) == 0 ]] || die "building substitute images requires root"
	command -v apt-get >/dev/null || die "building substitute images requires a Debian-based system"
	./setup.sh --only debootstrap
	[[ -f $(ca_bundle) ]] || ./setup.sh --only ca-certificates
}

# ca_bundle prints the path of the host's CA bundle. On a network with a private CA, `go mod
# download` inside a container must trust the same CAs as the host.
ca_bundle() { printf '%s' "${SSL_CERT_FILE:-/etc/ssl/certs/ca-certificates.crt}"; }

# mirror prints the URL of apt's mirror for this suite's main component. It prints nothing if apt
# is configured for another suite, and debootstrap then uses its default mirror.
mirror() {
	# shellcheck disable=SC2016 # apt expands these variables
	apt-get indextargets --format '$(CODENAME) $(COMPONENT) $(REPO_URI)' 'Created-By: Packages' |
		awk -v suite=$suite '$1 == suite && $2 == "main" && !found { print $3; found = 1 }'
}

# rootfs creates a minimal Debian system in $work/root, unless it already exists.
rootfs() {
	[[ ! -d $work/root ]] || return 0
	need_tools
	# shellcheck disable=SC2046 # an empty result must expand to no argument
	progress "images: creating a $suite base system with debootstrap (1 to 2 minutes)" \
		debootstrap --variant=minbase "$suite" "$work/root" $(mirror) || die "debootstrap $suite failed; see the output above"
	install -D -m 0644 "$(ca_bundle)" "$work/root/etc/ssl/certs/ca-certificates.crt"
}

# import TAG [CHANGE...] creates an image from $work/root, without documentation, caches or runtime
# files.
import() {
	local tag=$1 change changes=()
	shift
	for change in "LABEL $label=debian" "$@"; do changes+=(--change "$change"); done
	tar -C "$work/root" --numeric-owner --one-file-system \
		--exclude='./proc/*' --exclude='./sys/*' --exclude='./dev/*' --exclude='./run/*' --exclude='./tmp/*' \
		--exclude='./usr/share/doc/*' --exclude='./usr/share/man/*' --exclude='./usr/share/locale/*' \
		--exclude='./var/cache/apt/*' --exclude='./var/lib/apt/lists/*' --exclude=./etc/resolv.conf \
		-c . | docker import "${changes[@]}" - "$tag" >/dev/null
}

make_debian() {
	rootfs
	import "$1" 'CMD ["bash"]'
}

# make_golang copies the host's Go toolchain onto the Debian base, so the image uses the same
# compiler as the tests.
make_golang() {
	local base=debian:$suite-slim root
	root=$(go env GOROOT)
	exists "$base" || make_debian "$base"
	cat >"$work/golang.dockerfile" <<-EOT
		FROM $base
		LABEL $label=$(go env GOVERSION)
		COPY . /usr/local/go
		ENV GOPATH=/go GOTOOLCHAIN=local
		ENV PATH=/go/bin:/usr/local/go/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
		WORKDIR /go
	EOT
	progress "images: copying $(go env GOVERSION) into $1" docker build -t "$1" -f "$work/golang.dockerfile" "$root" ||
		die "docker build $1 failed; see the output above"
}

# make_redis installs Debian's Redis server into the base system. It uses chroot instead of a
# container, so only the host needs access to the mirror. The data directory, user and argument
# handling match the official image.
make_redis() {
	rootfs
	local root=$work/root
	# Prevent the package from starting the server.
	printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
	chmod +x "$root/usr/sbin/policy-rc.d"
	cp -L /etc/resolv.conf "$root/etc/resolv.conf"
	progress "images: installing redis-server into $1" env DEBIAN_FRONTEND=noninteractive chroot "$root" \
		apt-get install -yq --no-install-recommends redis-server || die "installing redis-server in $1 failed; see the output above"
	rm "$root/usr/sbin/policy-rc.d"
	install -d -o "$(chroot "$root" id -u redis)" -g "$(chroot "$root" id -g redis)" "$root/data"
	cat >"$root/usr/local/bin/start-redis" <<-'EOT'
		#!/bin/sh
		# Pass options or a configuration file to redis-server. Run anything else as a command.
		case "${1:-}" in
		'' | -* | *.conf) set -- redis-server "$@" ;;
		esac
		[ "$1" = redis-server ] && [ "$(id -u)" = 0 ] || exec "$@"
		chown -R redis:redis /data
		exec setpriv --reuid=redis --regid=redis --clear-groups "$@"
	EOT
	chmod +x "$root/usr/local/bin/start-redis"
	import "$1" 'VOLUME /data' 'WORKDIR /data' 'ENTRYPOINT ["start-redis"]' 'CMD ["redis-server"]' 'EXPOSE 6379'
}

# make_etcd builds etcd and etcdctl from the modules that the backend tests use. Their version must
# match the image tag. Like the official image, the result has no shell. The build has the default
# flags, so that it shares compiled packages with the tests, and may need the host's C library.
make_etcd() {
	local module=test/etcdserver bin=$work/etcd/usr/local/bin version library
	version=$(go -C $module list -m -f '{{ .Version }}' go.etcd.io/etcd/server/v3) || die "go list in $module failed; see the output above"
	[[ $1 == *:"$version" ]] || die "$1 does not match etcd $version in $module; use the same version in both"
	mkdir -p "$bin"
	progress "images: building etcd $version (1 to 2 minutes)" \
		go -C $module build -v -ldflags '-s -w' -o "$bin/" go.etcd.io/etcd/server/v3 go.etcd.io/etcd/etcdctl/v3 || die "building etcd failed; see the output above"
	mv "$bin/server" "$bin/etcd"
	for library in $(ldd "$bin/etcd" 2>/dev/null | grep -o '/[^ ]*'); do
		install -D "$library" "$work/etcd$library"
	done
	tar -C "$work/etcd" --owner=0 --group=0 --numeric-owner -c . | docker import \
		--change "LABEL $label=$version" --change 'ENV PATH=/usr/local/bin' \
		--change 'CMD ["/usr/local/bin/etcd"]' --change 'EXPOSE 2379 2380' - "$1" >/dev/null
}

# stale reports whether a substitute Go image has a different Go version than the host.
stale() {
	case $1 in
	golang:*)
		local of
		of=$(label_of "$1")
		[[ -n $of && $of != "$(go env GOVERSION)" ]]
		;;
	*) return 1 ;;
	esac
}

standin() {
	[[ -n $work ]] || work=$(mktemp -d)
	say "building a substitute image for $1"
	case $1 in
	debian:*) make_debian "$1" ;;
	golang:*) make_golang "$1" ;;
	redis:*) make_redis "$1" ;;
	*/etcd:*) make_etcd "$1" ;;
	*) die "cannot build a substitute image for $1" ;;
	esac
}

registry=${BELFRY_STANDINS:+no}

ensure() {
	if exists "$1" && ! stale "$1"; then return; fi
	if [[ $registry != no ]]; then
		if timeout "$pull_seconds" docker pull -q "$1" >/dev/null 2>&1; then return; fi
		say "could not pull $1"
		registry=no # skip the registry for the other images; each attempt can take minutes
	fi
	standin "$1"
}

# remove selects images by tag as well as by label, because images built FROM a substitute inherit
# its label and must be kept.
remove() {
	local tags
	tags=$(docker images --filter "label=$label" --format '{{ .Repository }}:{{ .Tag }}' | grep -E '^((debian|golang|redis)|.*/etcd):') || return 0
	xargs docker rmi <<<"$tags" >/dev/null
}

main() {
	[[ $# -ge 1 ]] || die "usage: compose/images.sh BACKEND... | --remove"
	docker version >/dev/null 2>&1 || die "cannot connect to the Docker Engine"
	if [[ $1 == --remove ]]; then
		remove
		return
	fi
	local backend image images
	for backend in "$@"; do
		images=$(wanted "$backend")
		for image in $images; do ensure "$image"; done
	done
}

main "$@"
