#!/bin/sh
# Runs after the package is removed. Only a purge deletes the job data in /var/lib/belfry.
set -e
if [ "$1" = purge ]; then
	rm -rf /var/lib/belfry /etc/belfry/belfry.env
	if [ -d /etc/belfry ]; then rmdir --ignore-fail-on-non-empty /etc/belfry; fi
	if getent passwd belfry >/dev/null; then userdel belfry; fi
fi
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
