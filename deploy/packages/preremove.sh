#!/bin/sh
# Runs before a removal or an upgrade. Only a removal stops and disables the service.
set -e
case "$1" in
remove | 0)
	if [ -d /run/systemd/system ]; then
		systemctl --no-block stop belfry.service # the pod finishes its runs first
		systemctl disable belfry.service
	fi
	;;
esac
