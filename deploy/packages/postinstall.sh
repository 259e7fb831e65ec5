#!/bin/sh
# Runs after an installation or upgrade of the .deb or .rpm package.
set -e
if ! getent passwd belfry >/dev/null; then
	useradd --system --user-group --home-dir /var/lib/belfry --no-create-home --shell /usr/sbin/nologin belfry
fi
install -d -o belfry -g belfry -m 0750 /var/lib/belfry
if [ "$1" = configure ] && [ ! -e /etc/belfry/belfry.env ]; then # only dpkg passes "configure"
	install -m 0600 /usr/share/belfry/belfry.env /etc/belfry/belfry.env
fi
# Do not start the service, so that the administrator can review its settings first. If it is
# already running, restart it with the new version; it finishes its runs first, which can take
# hours, so the package manager does not wait.
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
	systemctl --no-block try-restart belfry.service || echo "belfry.service failed to restart; see journalctl -u belfry" >&2
fi
