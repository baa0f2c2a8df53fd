#!/bin/sh
# dpkg passes "configure" and the previous version, if any. rpm passes the number of installed versions.
set -e
case "$1:${2-}" in
configure: | 1:)
	# Nothing starts by itself, because only the operator knows whether this node creates or joins a cluster.
	echo "Keyraft is installed. Edit /etc/keyraft/keyraft.yaml, then run: systemctl enable --now keyraft"
	;;
esac
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
	case "$1:${2-}" in
	configure:?* | [2-9]:)
		# Debian's policy-rc.d answers 101 if packages must not restart services.
		for unit in keyraft.service keyraft-gateway.service; do
			if [ ! -x /usr/sbin/policy-rc.d ] || /usr/sbin/policy-rc.d "$unit" restart; then
				systemctl try-restart "$unit" || echo "$unit did not start again; see: journalctl -u $unit" >&2
			fi
		done
		;;
	esac
fi
