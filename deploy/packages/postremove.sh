#!/bin/sh
# Runs after the package is removed. Only a purge deletes the job data in /var/lib/belfry.
set -e
if [ "$1" = purge ]; then
	# The pod may still be finishing its runs, and would keep its user and its files in use.
	if [ -d /run/systemd/system ] && systemctl kill --signal=KILL belfry.service 2>/dev/null; then
		systemctl stop belfry.service || true # waits until the processes are gone
	fi
	rm -rf /var/lib/belfry /etc/belfry/belfry.env
	if [ -d /etc/belfry ]; then rmdir --ignore-fail-on-non-empty /etc/belfry; fi
	if getent passwd belfry >/dev/null; then userdel belfry; fi
fi
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
