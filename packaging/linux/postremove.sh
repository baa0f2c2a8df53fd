#!/bin/sh
# The data and the users stay, even after a purge: the folder may hold the only copy of the cluster's keys.
set -e
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
fi
case "$1" in
remove | 0)
	if [ -d /var/lib/keyraft ]; then
		echo "Keyraft's data stays in /var/lib/keyraft. Delete the folder if you no longer need it."
	fi
	;;
esac
